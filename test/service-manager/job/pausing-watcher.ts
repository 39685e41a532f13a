// `elect` with a watcher that pauses its job for ever after SIGWINCH. It is preloaded with --import.

import process from 'node:process';
import { untilAborted } from '../../../host/process/stop-signal.ts';
import { Job } from '../../../service-manager/job/job.ts';
import type { PauseError } from '../../../service-manager/job/job-pause.ts';

const run = Job.prototype.run;
Job.prototype.run = function (this: Job, ...args) {
  const pause = (): void => {
    let hasPaused = false;
    const paused = this.whilePaused(async (resumed) => {
      hasPaused = true;
      console.log('paused');
      await untilAborted(resumed);
    });
    paused.catch((error: PauseError) => {
      // The test may see the job's output before the watcher has learnt of its start. A save retries then, too.
      if (error.isTransient && !hasPaused) setTimeout(pause, 20).unref();
      else console.log(`not paused: ${error.message}`);
    });
  };
  process.on('SIGWINCH', pause);
  return run.apply(this, args);
};
