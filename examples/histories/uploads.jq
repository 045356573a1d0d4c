{
  client: .Who, f: ["get", "put"][.Verb], key: .Blob, value: .Body,
  expected_version: .Seen, version: .Made,
  status: {STORED: "ok", VALUE: "ok", EXISTS: "rejected", TIMEOUT: "unknown"}[.Reply],
  start: .From, end: .To
}
