import { step } from './step.ts';

step('reboot.yml waits for the services', ({ deployment }) => deployment.succeed('reboot.yml'));
