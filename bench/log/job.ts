// What the log's benchmark asks of a client process. client.py and nats/log.go read the same JSON.

export const CONSUMER_BATCH = 1_000;

/** A read, with the options of the library. Its times are in RFC 3339. */
export interface Query {
  readonly logs: readonly string[];
  readonly since?: string;
  readonly until?: string;
  readonly last?: number;
  readonly limit?: number;
  readonly reverse?: true;
  readonly csv?: true;
}

export interface Job {
  /** `consume-singly` commits each record, and stops after CONSUMER_BATCH of them or a few seconds. */
  readonly type: 'import' | 'read' | 'consume' | 'consume-singly' | 'query';
  readonly query?: Query;
  readonly log: string;
  /** The lines to import, and their number. */
  readonly file: string;
  readonly lines: number;
  /** The period of a read, in RFC 3339. The client of NATS finds its own. */
  readonly since: string;
  readonly until: string;
  /** The name of a new consumer. */
  readonly consumer: string;
  readonly batch: number;
  readonly gateway: string;
  readonly servers: readonly string[];
  readonly keyFile: string | null;
}

/** A client prints this as its only line. The time excludes the start of its process, and connecting to the servers. */
export interface JobResult {
  readonly records: number;
  readonly seconds: number;
}
