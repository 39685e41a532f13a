// The entry `bramble/sim`: the history recorder and the linearizability checker.

import entries from './load.cjs';

export const {
  DRAWING_STYLE,
  HistoryError,
  HistoryReader,
  HistoryRecorder,
  Prng,
  RecordedClient,
  Worker,
  checkHistory,
  drawing,
  escaped,
  figure,
  judge,
  logsOf,
  readHistory,
  shortest,
  timeline,
  verdictJson,
} = entries.sim;
