/** The checker's public interface. */

export { type CheckOptions, checkHistory, judge, shortest, type Verdict, verdictJson } from './check.ts';
export { DRAWING_STYLE, drawing, escaped, figure } from './drawing.ts';
export type { Finding } from './findings.ts';
export { type History, HistoryError, HistoryReader, readHistory } from './history.ts';
export { type Asked, HistoryRecorder, type LostLine, type OperationLine } from './recording.ts';
export { timeline } from './timeline.ts';
