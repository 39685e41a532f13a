// The command that the console's page shows when its lab has stopped.

import test from 'ava';
import { restartCommand } from '../../../lab/local/lab-command.ts';

test('restartCommand: returns the command that the user typed, with or without npm', (t) => {
  t.is(restartCommand(['lab'], 'lab'), 'npm run lab');
  t.is(restartCommand(['lab', '--nodes', '5'], 'lab'), 'npm run lab -- --nodes 5');
  t.is(restartCommand(['lab', '--nodes', '5'], 'bramble'), 'npm run -s bramble -- lab --nodes 5');
  t.is(restartCommand(['lab', '--dir', 'my lab'], undefined), "bramble lab --dir 'my lab'");
});
