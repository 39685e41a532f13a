// The command that the console's page shows when its lab has stopped.

import test from 'ava';
import { commandAgain } from '../../../lab/local/lab-command.ts';

test('commandAgain: returns the command that the user typed, with or without npm', (t) => {
  t.is(commandAgain(['lab'], 'lab'), 'npm run lab');
  t.is(commandAgain(['lab', '--nodes', '5'], 'lab'), 'npm run lab -- --nodes 5');
  t.is(commandAgain(['lab', '--nodes', '5'], 'bramble'), 'npm run -s bramble -- lab --nodes 5');
  t.is(commandAgain(['lab', '--dir', 'my lab'], undefined), "bramble lab --dir 'my lab'");
});
