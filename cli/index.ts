/**
 * The public entry of the command line (`bramble/cli`), for a program that adds commands to those of core. bramble's own
 * code imports each name from the file that defines it.
 */

export { CLIENT_NAME_CHARACTERS_MAX } from '../core/base/client-name.ts';
export { parseJson } from '../core/base/json.ts';
export {
  BATCH_WRITES_MAX,
  KEY_CHARACTERS_MAX,
  KEY_PATTERN,
  KEY_TTL_MAX_MS,
  LOCK_NAME_PATTERN,
  NAME_PATTERN,
  RECORD_BYTES_MAX,
  SLOTS_MAX,
  TTL_MAX_MS,
  VALUE_BYTES_MAX,
} from '../core/base/limits.ts';
export { escapeControls } from '../core/base/printable.ts';
export { nodeClock } from '../core/node/clock.ts';
export { keepAlive, systemResolver, useResolverForConnections } from '../core/node/host-lookup.ts';
export { openToOthers } from '../core/node/keys-file.ts';
export { createLogger } from '../core/node/logger.ts';
export { findProgram } from '../core/node/programs.ts';
export { readThrottled } from '../host/installation/firmware.ts';
export { columns, recordJson, recordLine } from '../host/io/record-text.ts';
export { confirm, notice } from '../host/io/report.ts';
export { withoutUnsetFields } from '../host/io/unset-fields.ts';
export { ADDRESS_FORM, parseAddress } from '../host/parsing/addresses.ts';
export type { Command, Context, Flag, Surroundings } from '../host/parsing/command.ts';
export { DURATION_FORM, humanDuration, parseDuration, parseLongDuration } from '../host/parsing/durations.ts';
export { CONFIG_FLAG, JSON_FLAG, QUIET_FLAG } from '../host/parsing/flags.ts';
export { row } from '../host/parsing/help.ts';
export { readInsecure } from '../host/parsing/insecure.ts';
export { fromFolder, makeOwn, makeUsable, shellWord } from '../host/parsing/paths.ts';
export type { Settings } from '../host/parsing/settings.ts';
export { badConfiguration, CommandError, cannotListen, EXIT, wrongUsage } from '../host/process/exit.ts';
export { limitHeapGrowth } from '../host/process/heap-growth.ts';
export { ownPidNamespace, startOfProcess } from '../host/process/own-process.ts';
export { PARENT_PIPE_VARIABLE, watchParentPipe } from '../host/process/parent-pipe.ts';
export { writePidFile } from '../host/process/pid-file.ts';
export { spawnSelf } from '../host/process/self.ts';
export { type ServiceManager, serviceManager } from '../host/process/systemd-notify.ts';
export { main } from './main.ts';
export { type Program, runProgram } from './program.ts';
export { COMMANDS } from './table.ts';
