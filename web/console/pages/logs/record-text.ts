// Formats a record as text, or as a hex dump if it is binary.

export interface LogRecord {
  readonly offset: number;
  readonly data: string;
  /** `base64` if the record is not UTF-8. */
  readonly encoding?: string;
}

export interface RecordText {
  readonly text: string;
  readonly isBinary: boolean;
  readonly bytes: number;
  readonly isTruncated: boolean;
}

/** Control characters other than tab and line endings. */
const CONTROL = /[^\P{Cc}\t\n\r]/u;

/** Shows at most `lengthMax` characters, or bytes of a hex dump. */
export function recordText({ data, encoding }: LogRecord, lengthMax: number): RecordText {
  const binary = encoding === 'base64' ? atob(data) : null;
  const utf8 = new TextEncoder().encode(binary === null ? data : '');
  if (binary === null && !CONTROL.test(data))
    return {
      text: data.slice(0, lengthMax).replace(/\n$/, ''),
      isBinary: false,
      bytes: utf8.length,
      isTruncated: data.length > lengthMax,
    };
  const bytes = binary?.length ?? utf8.length;
  const shown = Array.from(
    { length: Math.min(bytes, lengthMax) },
    (_, at) => binary?.charCodeAt(at) ?? utf8[at]!,
  );
  const text = shown.map((byte) => byte.toString(16).padStart(2, '0')).join(' ');
  return { text, isBinary: true, bytes, isTruncated: bytes > lengthMax };
}
