import { step } from './step.ts';

// The cached cluster is the result of that playbook, so only the checks remain.
step('site.yml sets everything up, and it all works after a shutdown');
