/** The `Forwarded` header (RFC 7239) of the console's requests. Even an open gateway requires an API token for them. */
export const FORWARDED_BY_AGENT = 'by=_bramble-agent';
