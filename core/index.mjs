// import … from 'bramble': the same objects as require gives, by their names.

import library from './index.cjs';

export const {
  BrambleError,
  CODES,
  CODE_TABLE,
  Client,
  ClockError,
  FAULT_TTL_MS_MAX,
  KeyFileError,
  LockLostError,
  LogRecord,
  REASONS,
  REORDER_DELAY_MS,
  RefusedError,
  TimeLimitError,
  UnavailableError,
  UnknownOutcomeError,
  UnreachableError,
  UsageError,
  afterDoubt,
  codeRow,
  connect,
  faultProblem,
  isDiskFault,
  isNetworkFault,
} = library;
