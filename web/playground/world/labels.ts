/** Short descriptions of datagrams and log entries. */

import { decodeConfiguration } from '#core/raft/configuration.ts';
import type { LogEntry } from '#core/raft/types.ts';
import type { Command, Operation } from '#core/state-machine/commands.ts';
import { decodeRequest, decodeResponse, MESSAGE_FAMILIES } from '#core/wire/client-codec.ts';
import type { RequestBody, ResponseBody } from '#core/wire/client-messages.ts';
import { decodeCommand } from '#core/wire/command-codec.ts';
import { decodeFrames, decodeHeader, HEADER_BYTES } from '#core/wire/frame.ts';
import { decodePeerMessage } from '#core/wire/peer-codec.ts';
import { decodeRaftMessage } from '#core/wire/raft-codec.ts';
import { briefOf } from '#core/wire/raft-trace.ts';
import { TAG_BYTES } from '#core/wire/seal.ts';
import { sayBrief } from '../../shared/raft-labels.ts';
import type { MessageKind } from './view.ts';

export interface Said {
  readonly kind: MessageKind;
  readonly isReply: boolean;
  readonly words: string;
}

const text = new TextDecoder();
const SHOWN_CHARACTERS_MAX = 24;

function shown(data: Uint8Array | string): string {
  const whole = (typeof data === 'string' ? data : text.decode(data)).trimEnd();
  return whole.length > SHOWN_CHARACTERS_MAX ? `${whole.slice(0, SHOWN_CHARACTERS_MAX)}…` : whole;
}

function sayOperation(operation: Operation): string {
  switch (operation.type) {
    case 'acquire':
      return `lock ${operation.lock}`;
    case 'release':
      return `release ${operation.lock}, token ${operation.token}`;
    case 'append':
      return `append “${shown(operation.data)}”${operation.fence === null ? '' : `, token ${operation.fence.token}`}`;
    case 'kv-put':
      return `write ${operation.key} = ${shown(operation.value)}`;
    case 'fenced':
      return sayOperation(operation.operation);
    case 'close-session':
      return 'close session';
    default:
      return operation.type.replaceAll('-', ' ');
  }
}

/** A log entry's description and its short label. */
export function sayEntry({ type, data }: LogEntry): { readonly words: string; readonly short: string } {
  if (type === 'no-op') return { words: 'a new leader’s no-op entry', short: 'leader' };
  if (type === 'configuration') {
    const decoded = decodeConfiguration(data);
    const names = decoded.ok ? decoded.value.members.map(({ node }) => node).join(', ') : '';
    return { words: `the members are ${names}`, short: 'peers' };
  }
  const decoded = decodeCommand(data);
  return decoded.ok ? sayCommand(decoded.value) : { words: 'a command', short: '?' };
}

function sayCommand(command: Command): { readonly words: string; readonly short: string } {
  switch (command.type) {
    case 'bootstrap':
      return { words: 'the cluster is bootstrapped', short: 'start' };
    case 'open-session':
      return { words: 'a client opens a session', short: 'open' };
    case 'end-session':
      return { words: 'an unresponsive client’s session ends', short: 'end' };
    case 'expire': {
      const ended = command.grants.map(({ lock, token }) => `${lock}, token ${token}`).join('; ');
      return { words: `lease expired: ${ended}`, short: 'expired' };
    }
    case 'request':
      return { words: sayOperation(command.operation), short: shortOf(command.operation) };
    default: {
      const words = command.type.replaceAll('-', ' ');
      return { words, short: words };
    }
  }
}

function shortOf(operation: Operation): string {
  switch (operation.type) {
    case 'acquire':
      return 'lock';
    case 'append':
      return `+${shown(operation.data)}`;
    case 'kv-put':
      return `${operation.key}=${shown(operation.value)}`;
    case 'fenced':
      return shortOf(operation.operation);
    case 'close-session':
      return 'close';
    default:
      return operation.type.replaceAll('-', ' ');
  }
}

function sayRequest(body: RequestBody): Said {
  const words =
    body.type === 'operation'
      ? sayOperation(body.operation)
      : body.type === 'kv-get'
        ? `read ${body.key}`
        : body.type === 'renew'
          ? `renew ${body.lock}, token ${body.token}`
          : body.type.replaceAll('-', ' ');
  const isQuiet = body.type === 'ping' || body.type === 'keep-alive' || body.type === 'status';
  return { kind: isQuiet ? 'hello' : 'client', isReply: false, words };
}

function sayResponse(body: ResponseBody): Said {
  const said = (words: string): Said => ({ kind: 'client', isReply: true, words });
  switch (body.type) {
    case 'answer':
      return said(body.answer.code === 0 ? 'ok' : `error: ${body.answer.reason.replaceAll('-', ' ')}`);
    case 'refused':
      return said(`error: ${body.reason.replaceAll('-', ' ')}`);
    case 'ack':
      return said('pending');
    case 'renewed':
      return said('renewed');
    case 'opened':
      return said('session opened');
    case 'kv-value':
      return said(body.entry === null ? 'no value' : `value ${shown(body.entry.value)}`);
    case 'pong':
    case 'kept-alive':
    case 'status':
      return { kind: 'hello', isReply: true, words: body.type.replaceAll('-', ' ') };
    default:
      return said(body.type.replaceAll('-', ' '));
  }
}

function sayMessage(message: Uint8Array): Said | null {
  switch (message[0]) {
    case MESSAGE_FAMILIES.raft: {
      const decoded = decodeRaftMessage(message);
      return decoded.ok ? sayBrief(briefOf(decoded.value)) : null;
    }
    case MESSAGE_FAMILIES.clientRequest: {
      const decoded = decodeRequest(message);
      return decoded.ok ? sayRequest(decoded.value.body) : null;
    }
    case MESSAGE_FAMILIES.clientResponse: {
      const decoded = decodeResponse(message);
      return decoded.ok ? sayResponse(decoded.value.body) : null;
    }
    default: {
      const decoded = decodePeerMessage(message);
      if (!decoded.ok) return null;
      const { type } = decoded.value;
      const isSnapshot = type.startsWith('snapshot') || type.startsWith('records');
      return { kind: isSnapshot ? 'snapshot' : 'hello', isReply: false, words: type.replaceAll('-', ' ') };
    }
  }
}

/** In ascending priority. A datagram with several messages is coloured by the one with the highest priority. */
const KINDS: readonly MessageKind[] = ['hello', 'heartbeat', 'snapshot', 'client', 'entries', 'vote'];

/** Describes a simulated datagram. The simulator's cipher leaves the payload readable. */
export function sayDatagram(datagram: Uint8Array): Said {
  const quiet: Said = { kind: 'hello', isReply: false, words: 'hello' };
  const header = decodeHeader(datagram);
  if (typeof header === 'string') return quiet;
  if (header.kind !== 'data') return { ...quiet, isReply: header.kind === 'hello-reply' };
  const frames = decodeFrames(datagram.subarray(HEADER_BYTES, datagram.length - TAG_BYTES));
  if (!frames.ok) return quiet;
  const all = frames.value.flatMap((frame): Said[] => {
    if (frame.type === 'fragment') return [{ kind: 'snapshot', isReply: false, words: 'message fragment' }];
    const said = frame.type === 'message' ? sayMessage(frame.message) : null;
    return said === null ? [] : [said];
  });
  all.sort((a, b) => KINDS.indexOf(b.kind) - KINDS.indexOf(a.kind));
  const [most] = all;
  if (most === undefined) return { ...quiet, isReply: true, words: 'ack' };
  const telling = all.filter(({ kind }) => kind === most.kind);
  return { ...most, words: [...new Set(telling.map(({ words }) => words))].join(' · ') };
}
