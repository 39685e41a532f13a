# Acquires the lock `files`, appends two records, reads the first as an event, and resumes after it.
# Run: BRAMBLE=http://127.0.0.1:7780 python3 example.py
import json
import os
import urllib.request

url = os.environ.get("BRAMBLE", "http://127.0.0.1:7780") + "/v1"


def send(path, body=None, **headers):
    names = {name.replace("_", "-"): value for name, value in headers.items()}
    return urllib.request.urlopen(urllib.request.Request(url + path, body, names))


with send("/locks/files", b"") as lock:  # the lock is held until this response is closed
    token = next(line["token"] for line in map(json.loads, lock) if "token" in line)
    for text in (b"one from python", b"two from python"):
        print(json.load(send("/logs/file_7", text, Bramble_Token=f"files:{token}")))


def follow(query, **headers):
    lines = (line.decode().strip() for line in send("/logs/file_7?as=events&" + query, **headers))
    return dict(line.split(": ", 1) for line in lines if line)


first = follow("last=2&limit=1")
print(follow("limit=1", Last_Event_ID=first["id"])["data"])
