// What CI checks: `npm test`, then lint, types and the tests of the CI tier. It reuses no earlier result.
//
// A failing step does not stop the next, so one run shows all that is wrong. The last line is "N passed, N failed".
// A step that ends without such a line counts as one failure.

import { spawn } from 'node:child_process';
import { once } from 'node:events';

const total = { passed: 0, failed: 0 };

for (const command of [['test'], ['run', 'test:ci', '--', '--fresh']]) {
  console.log(`ci: npm ${command.join(' ')}`);
  const child = spawn('npm', ['--silent', ...command], { stdio: ['ignore', 'pipe', 'inherit'] });
  let output = '';
  child.stdout.setEncoding('utf8').on('data', (text: string) => {
    output += text;
    process.stdout.write(text);
  });
  const [code] = await once(child, 'close');
  const [, passed = 0, failed = 1] = /^(\d+) passed, (\d+) failed\n(?![\s\S])/m.exec(output) ?? [];
  total.passed += Number(passed);
  total.failed += Math.max(Number(failed), code === 0 ? 0 : 1);
}

process.exitCode = total.failed === 0 ? 0 : 1;
console.log(`ci: total\n${total.passed} passed, ${total.failed} failed`);
