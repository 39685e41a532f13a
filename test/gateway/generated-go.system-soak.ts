// A Go client generated from the gateway's description. The first run compiles the generator.

import test from 'ava';
import { useEveryRoute } from './generated.ts';

test('a client that oapi-codegen generates uses every route that is not a stream', (t) => {
  t.timeout(600_000);
  const generate = 'go tool oapi-codegen -generate types,client -package main -o client.go openapi.json';
  return useEveryRoute(t, generate.split(' '), ['go', 'run', '.']);
});
