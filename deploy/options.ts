// Parses the flags of the npm scripts. Prints the usage and exits: with code 0 for --help, with 2 for an invalid flag.

import process from 'node:process';
import { type ParseArgsConfig, parseArgs } from 'node:util';

export function readOptions<const Config extends ParseArgsConfig>(usage: string, config: Config) {
  if (process.argv.includes('--help') && config.options?.help === undefined) {
    process.stdout.write(usage);
    process.exit(0);
  }
  try {
    return parseArgs(config);
  } catch (error) {
    process.stderr.write(`${(error as Error).message}\n\n${usage}`);
    process.exit(2);
  }
}
