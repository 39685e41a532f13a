// The quickest cells of the matrix of recipes and ordinary events. matrix.system-soak.ts runs all of them.

import { IMPORT, SHARED_QUEUE } from './cluster-events.ts';
import { testColumn } from './matrix.ts';
import {
  CHANGED_SETTINGS,
  DRAIN,
  EARLY_TIMER,
  HANG,
  MONTHLY,
  OTHER_CONFIG,
  SHUTDOWN,
  SLOW_RELOAD,
} from './node-events.ts';

testColumn(SHUTDOWN, /once/);
testColumn(DRAIN, /service-command/);
testColumn(EARLY_TIMER, /library|python/);
testColumn(CHANGED_SETTINGS, /once-(library|python)/);
testColumn(MONTHLY, /command|python/);
testColumn(IMPORT, /once-command/);
testColumn(OTHER_CONFIG, /watch/);
testColumn(SLOW_RELOAD, /watch/);
testColumn(HANG, /work-library/);
testColumn(SHARED_QUEUE, /library/);
