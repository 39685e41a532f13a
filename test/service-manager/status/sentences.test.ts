// Codes decide, and the sentences that releases up to 0.14.0 write and match instead keep working.

import test from 'ava';
import {
  awaitsItself,
  describeAwaitedHolder,
  isLostFolder,
  LOST_FOLDER,
} from '#service-manager/records/sentences.ts';

test('a wait for the last holder: the node’s field decides, and without it the sentence', (t) => {
  const reason = describeAwaitedHolder('pi1', '1m');
  t.true(reason.startsWith('pi1 may have'));
  t.true(awaitsItself({ node: 'pi1', reason }));
  t.false(awaitsItself({ node: 'pi2', reason }));
  t.true(awaitsItself({ node: 'pi1', reason: 'other words', awaitedNode: 'pi1' }));
  t.false(awaitsItself({ node: 'pi1', reason, awaitedNode: 'pi2' }));
});

test('a lost folder: the holder’s field decides, and without it the sentence', (t) => {
  t.true(LOST_FOLDER.endsWith('unmounted, emptied or replaced'));
  t.true(isLostFolder({ problem: LOST_FOLDER }));
  t.false(isLostFolder({ problem: 'the disk is full' }));
  t.true(isLostFolder({ problem: 'other words', isLost: true }));
  t.false(isLostFolder({ problem: 'cannot read /srv/unmounted, emptied or replaced', isLost: false }));
});
