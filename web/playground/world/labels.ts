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
import { summarizeMessage } from '#core/wire/raft-trace.ts';
import { TAG_BYTES } from '#core/wire/seal.ts';
import { describeRaftMessage } from '../../shared/raft-labels.ts';
import type { MessageKind } from './view.ts';

export interface MessageLabel {
  readonly kind: MessageKind;
  readonly isReply: boolean;
  readonly text: string;
}

const decoder = new TextDecoder();
const SHOWN_CHARACTERS_MAX = 24;

function preview(data: Uint8Array | string): string {
  const text = (typeof data === 'string' ? data : decoder.decode(data)).trimEnd();
  return text.length > SHOWN_CHARACTERS_MAX ? `${text.slice(0, SHOWN_CHARACTERS_MAX)}…` : text;
}

function describeOperation(operation: Operation): string {
  switch (operation.type) {
    case 'acquire':
      return `lock ${operation.lock}`;
    case 'release':
      return `release ${operation.lock}, token ${operation.token}`;
    case 'append':
      return `append “${preview(operation.data)}”${operation.fence === null ? '' : `, token ${operation.fence.token}`}`;
    case 'kv-put':
      return `write ${operation.key} = ${preview(operation.value)}`;
    case 'fenced':
      return describeOperation(operation.operation);
    case 'close-session':
      return 'close session';
    default:
      return operation.type.replaceAll('-', ' ');
  }
}

/** A log entry's description and its short label. */
export function describeEntry({ type, data }: LogEntry): { readonly text: string; readonly short: string } {
  if (type === 'no-op') return { text: 'a new leader’s no-op entry', short: 'leader' };
  if (type === 'configuration') {
    const decoded = decodeConfiguration(data);
    const names = decoded.ok ? decoded.value.members.map(({ node }) => node).join(', ') : '';
    return { text: `the members are ${names}`, short: 'peers' };
  }
  const decoded = decodeCommand(data);
  return decoded.ok ? describeCommand(decoded.value) : { text: 'a command', short: '?' };
}

function describeCommand(command: Command): { readonly text: string; readonly short: string } {
  switch (command.type) {
    case 'bootstrap':
      return { text: 'the cluster is bootstrapped', short: 'start' };
    case 'open-session':
      return { text: 'a client opens a session', short: 'open' };
    case 'end-session':
      return { text: 'an unresponsive client’s session ends', short: 'end' };
    case 'expire': {
      const ended = command.grants.map(({ lock, token }) => `${lock}, token ${token}`).join('; ');
      return { text: `lease expired: ${ended}`, short: 'expired' };
    }
    case 'request':
      return { text: describeOperation(command.operation), short: shortLabel(command.operation) };
    default: {
      const text = command.type.replaceAll('-', ' ');
      return { text, short: text };
    }
  }
}

function shortLabel(operation: Operation): string {
  switch (operation.type) {
    case 'acquire':
      return 'lock';
    case 'append':
      return `+${preview(operation.data)}`;
    case 'kv-put':
      return `${operation.key}=${preview(operation.value)}`;
    case 'fenced':
      return shortLabel(operation.operation);
    case 'close-session':
      return 'close';
    default:
      return operation.type.replaceAll('-', ' ');
  }
}

function describeRequest(body: RequestBody): MessageLabel {
  const text =
    body.type === 'operation'
      ? describeOperation(body.operation)
      : body.type === 'kv-get'
        ? `read ${body.key}`
        : body.type === 'renew'
          ? `renew ${body.lock}, token ${body.token}`
          : body.type.replaceAll('-', ' ');
  const isRoutine = body.type === 'ping' || body.type === 'keep-alive' || body.type === 'status';
  return { kind: isRoutine ? 'hello' : 'client', isReply: false, text };
}

function describeResponse(body: ResponseBody): MessageLabel {
  const label = (text: string): MessageLabel => ({ kind: 'client', isReply: true, text });
  switch (body.type) {
    case 'answer':
      return label(body.answer.code === 0 ? 'ok' : `error: ${body.answer.reason.replaceAll('-', ' ')}`);
    case 'refused':
      return label(`error: ${body.reason.replaceAll('-', ' ')}`);
    case 'ack':
      return label('pending');
    case 'renewed':
    case 'group-renewed':
      return label('renewed');
    case 'opened':
      return label('session opened');
    case 'kv-value':
      return label(body.entry === null ? 'no value' : `value ${preview(body.entry.value)}`);
    case 'pong':
    case 'kept-alive':
    case 'status':
      return { kind: 'hello', isReply: true, text: body.type.replaceAll('-', ' ') };
    default:
      return label(body.type.replaceAll('-', ' '));
  }
}

function describeMessage(message: Uint8Array): MessageLabel | null {
  switch (message[0]) {
    case MESSAGE_FAMILIES.raft: {
      const decoded = decodeRaftMessage(message);
      return decoded.ok ? describeRaftMessage(summarizeMessage(decoded.value)) : null;
    }
    case MESSAGE_FAMILIES.clientRequest: {
      const decoded = decodeRequest(message);
      return decoded.ok ? describeRequest(decoded.value.body) : null;
    }
    case MESSAGE_FAMILIES.clientResponse: {
      const decoded = decodeResponse(message);
      return decoded.ok ? describeResponse(decoded.value.body) : null;
    }
    default: {
      const decoded = decodePeerMessage(message);
      if (!decoded.ok) return null;
      const { type } = decoded.value;
      const isSnapshot = type.startsWith('snapshot') || type.startsWith('records');
      return { kind: isSnapshot ? 'snapshot' : 'hello', isReply: false, text: type.replaceAll('-', ' ') };
    }
  }
}

/** In ascending priority. A datagram with several messages is coloured by the one with the highest priority. */
const KINDS_BY_PRIORITY: readonly MessageKind[] = [
  'hello',
  'heartbeat',
  'snapshot',
  'client',
  'entries',
  'vote',
];

/** Describes a simulated datagram. The simulator's cipher leaves the payload readable. */
export function describeDatagram(datagram: Uint8Array): MessageLabel {
  const handshake: MessageLabel = { kind: 'hello', isReply: false, text: 'hello' };
  const header = decodeHeader(datagram);
  if (typeof header === 'string') return handshake;
  if (header.kind !== 'data') return { ...handshake, isReply: header.kind === 'hello-reply' };
  const frames = decodeFrames(datagram.subarray(HEADER_BYTES, datagram.length - TAG_BYTES));
  if (!frames.ok) return handshake;
  const all = frames.value.flatMap((frame): MessageLabel[] => {
    if (frame.type === 'fragment') return [{ kind: 'snapshot', isReply: false, text: 'message fragment' }];
    const label = frame.type === 'message' ? describeMessage(frame.message) : null;
    return label === null ? [] : [label];
  });
  all.sort((a, b) => KINDS_BY_PRIORITY.indexOf(b.kind) - KINDS_BY_PRIORITY.indexOf(a.kind));
  const [primary] = all;
  if (primary === undefined) return { ...handshake, isReply: true, text: 'ack' };
  const sameKind = all.filter(({ kind }) => kind === primary.kind);
  return { ...primary, text: [...new Set(sameKind.map(({ text }) => text))].join(' · ') };
}
