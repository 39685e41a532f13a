// `elect` with a watcher that pauses its job for ever after SIGWINCH. It is preloaded with --import.

import process from 'node:process';
import { untilAborted } from '../../../host/process/stop-signal.ts';
import { Job } from '../../../service-manager/job/job.ts';

const run = Job.prototype.run;
Job.prototype.run = function (this: Job, ...args) {
  process.on('SIGWINCH', () => {
    const paused = this.whilePaused(async (resumed) => {
      console.log('paused');
      await untilAborted(resumed);
    });
    paused.catch((error: Error) => console.log(`not paused: ${error.message}`));
  });
  return run.apply(this, args);
};
