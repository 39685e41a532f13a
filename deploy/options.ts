// Parses the flags of the npm scripts. On an invalid flag, prints the usage and exits with code 2.

import process from 'node:process';
import { type ParseArgsConfig, parseArgs } from 'node:util';

export function readOptions<const Config extends ParseArgsConfig>(usage: string, config: Config) {
  try {
    return parseArgs(config);
  } catch (error) {
    process.stderr.write(`${(error as Error).message}\n\n${usage}`);
    process.exit(2);
  }
}
