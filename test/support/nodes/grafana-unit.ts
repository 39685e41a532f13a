// A stand-in for the unit of Grafana's package. It reports a working datasource to a client with the admin's password.

const PROGRAM = `
import base64, http.server, os

class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        login = base64.b64encode(b"admin:" + os.environb[b"GF_SECURITY_ADMIN_PASSWORD"]).decode()
        self.send_response(200 if self.path == "/api/health" or self.headers["Authorization"] == f"Basic {login}" else 401)
        self.end_headers()

http.server.HTTPServer(("", 3000), Handler).serve_forever()`;

export const GRAFANA_UNIT = `[Service]
ExecStart=/usr/bin/python3 -c "import base64; exec(base64.b64decode('${btoa(PROGRAM)}'))"
[Install]
WantedBy=multi-user.target
`;
