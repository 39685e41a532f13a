import { step } from './step.ts';

step('faults.yml ends no service', ({ deployment }) =>
  deployment.succeed('faults.yml', '-e', 'bramble_chaos=8s bramble_unattended_seconds=10'),
);
