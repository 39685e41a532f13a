/** The package entry `bramble/sim`: the tools that record and judge a run from outside. */

export { Prng } from '../base/prng.ts';
export * from '../check/index.ts';
export { RecordedClient } from './clients/recorded-client.ts';
