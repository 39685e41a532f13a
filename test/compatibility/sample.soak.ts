// A sample of the releases' own tests against today's build: the library, the command line, HTTP and Python.

import test from 'ava';
import { testRelease } from './old-tests.ts';

testRelease(test, 'a7961ef', ['integration/library.test.ts']);
testRelease(
  test,
  'f2b6ee89',
  ['several-writes', 'gateway', 'gateway-python'].map((name) => `integration/${name}.test.ts`),
);
testRelease(test, 'c07638f2', ['cluster/end-to-end.test.ts', 'gateway/http.integration.ts']);
testRelease(test, 'ba92ad20', ['gateway/earlier-requests.integration.ts', 'client/leases.integration.ts']);
testRelease(test, 'b2578a75', ['cli/recipes/elect.integration.ts', 'gateway/queues.integration.ts']);
testRelease(test, '588afec6', ['cli/recipes/work-results.integration.ts']);
