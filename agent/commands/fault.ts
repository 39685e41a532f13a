/** `bramble fault list | add | clear`: fault injection through the nodes' agents. */

import { FAULT_KINDS, type KindRow, kindsWhere, type Parameter } from '../../core/base/fault-kinds.ts';
import { columns } from '../../host/io/record-text.ts';
import type { Command, Context } from '../../host/parsing/command.ts';
import { JSON_FLAG } from '../../host/parsing/flags.ts';
import { CommandError, EXIT, wrongUsage } from '../../host/process/exit.ts';
import { AGENTS_FLAGS, openAgents } from '../agents-flags.ts';
import type { ClusterView, FaultRequest, FaultView } from '../api.ts';
import type { Agent, AgentsClient } from '../faults/agents-client.ts';
import { requestedFaults } from '../faults/as-requested.ts';
import { type Clearing, judgeClearing } from '../faults/clearing.ts';
import { describeClients, describeFault, describeIdle, describeSubstitution } from '../faults/describe.ts';
import { ownerOf } from '../faults/plan/parts.ts';
import { readFault, type Terms } from '../faults/plan/request.ts';
import { mergeSplits } from '../sides.ts';

const EXITS = [EXIT.no, EXIT.unknown, EXIT.refused, EXIT.unreachable];
const byId = (a: FaultView, b: FaultView): number => (a.id < b.id ? -1 : 1);

/** The flags that set the fields of a request. */
const FLAG_BY_FIELD: Readonly<Record<string, string>> = {
  delayMs: '--delay',
  jitterMs: '--jitter',
  percent: '--percent',
  kilobitsPerSecond: '--rate',
  ttlSeconds: '--ttl',
  node: '--node',
  peer: '--peer',
  direction: '--direction',
  clients: '--clients',
  kind: 'KIND',
};

/** Units to append to numbers in error messages, for flags that require one. */
const UNIT_BY_FIELD: Readonly<Record<string, string>> = {
  delayMs: 'ms',
  jitterMs: 'ms',
  ttlSeconds: 's',
  kilobitsPerSecond: 'kbit',
};

export const FLAG_TERMS: Terms = {
  field: (name) => FLAG_BY_FIELD[name] ?? name,
  amount: (name, value) => `${value}${UNIT_BY_FIELD[name] ?? ''}`,
};

interface Faults {
  readonly faults: readonly FaultView[];
}

/** Returns the responsive agents, and names the others, because their newest faults may be unknown. */
async function findAgents(agents: AgentsClient, { output, settings }: Context): Promise<readonly Agent[]> {
  const { responsive, absent } = await agents.find();
  if (absent.length > 0 && !settings.switch('json'))
    output.message(`No response from ${absent.join(', ')}; faults there may stay active until they expire.`);
  return responsive;
}

/** Returns the faults on nodes whose agents are unlisted or unresponsive, according to the first responsive one. */
async function remoteFaults(
  agents: AgentsClient,
  responsiveAgents: readonly Agent[],
): Promise<readonly FaultView[]> {
  const { faults } = await agents.request<Faults>(`${responsiveAgents[0]?.url}/api/faults`);
  return faults.filter((fault) => !responsiveAgents.some(({ node }) => node === fault.node));
}

async function print({ output, settings }: Context, faults: readonly FaultView[]): Promise<void> {
  if (settings.switch('json')) {
    for (const fault of faults) await output.json(fault);
    return;
  }
  const rows = faults.map((fault) => {
    const remaining = `${Math.max(0, Math.round(fault.expiresInMs / 1_000))} s`;
    return [
      fault.id,
      remaining,
      fault.hand,
      String(fault.packets ?? '–'),
      `${describeFault(fault)}${fault.partOf === undefined ? '' : ` · part of ${fault.partOf}`}${describeIdle(fault)}`,
    ];
  });
  for (const line of columns([['ID', 'LEFT', 'BY', 'DATAGRAMS', 'FAULT'], ...rows])) await output.line(line);
}

export const FAULT_LIST: Command = {
  words: ['fault', 'list'],
  family: 'client',
  summary: 'List the active faults',
  positionals: [],
  flags: [...AGENTS_FLAGS, JSON_FLAG],
  exits: EXITS,
  examples: ['bramble fault list', 'bramble fault list --json'],
  async run(context) {
    const agents = openAgents(context);
    const responsiveAgents = await findAgents(agents, context);
    const pending = responsiveAgents.map(({ url }) => agents.request<Faults>(`${url}/api/faults?here=1`));
    const faults = (await Promise.all(pending)).flatMap((response) => response.faults);
    faults.push(...(await remoteFaults(agents, responsiveAgents)));
    if (faults.length > 0) await print(context, [...mergeSplits(faults)].sort(byId));
    else if (!context.settings.switch('json')) context.output.message('No active faults.');
    // The list cannot show a part that is missing.
    const nodes = responsiveAgents.map(({ node, url }) => ({ id: node, agent: url, health: 'ok' }));
    for (const fault of requestedFaults({ faults, nodes }))
      if (fault.failedParts !== undefined && !context.settings.switch('json'))
        context.output.message(`${fault.id}: ${describeFault(fault)}${describeIdle(fault)}`);
    return EXIT.fine;
  },
};

/** Parses a rate as tc(8) writes it: `1mbit`, `500kbit`. */
function parseKilobits(text: string): number {
  const match = /^(\d+(?:\.\d+)?)(kbit|mbit|gbit)$/.exec(text);
  if (match === null)
    throw wrongUsage(`--rate is ${JSON.stringify(text)}; expected a rate such as 500kbit or 1mbit`);
  return Number(match[1]) * ({ kbit: 1, mbit: 1_000, gbit: 1_000_000 }[match[2] as 'kbit'] as number);
}

function percent(text: string): number {
  const value = Number(text.replace(/%$/, ''));
  if (Number.isFinite(value)) return value;
  throw wrongUsage(`--percent is ${JSON.stringify(text)}; it must be a number`);
}

function readRequest({ positionals, settings }: Context): FaultRequest {
  const optional = <T>(name: string, value: T | null): Record<string, T> =>
    value === null ? {} : { [name]: value };
  const rate = settings.text('rate');
  const percentText = settings.text('percent');
  const ttlMs = settings.number('ttl') as number;
  return {
    kind: positionals[0] as FaultRequest['kind'],
    ttlSeconds: ttlMs / 1_000,
    ...optional('node', settings.text('node')),
    ...optional('peer', settings.text('peer')),
    ...optional('direction', settings.text('direction')),
    ...(settings.switch('clients') && { clients: true }),
    ...optional('delayMs', settings.number('delay')),
    ...optional('jitterMs', settings.number('jitter')),
    ...optional('percent', percentText === null ? null : percent(percentText)),
    ...optional('kilobitsPerSecond', rate === null ? null : parseKilobits(rate)),
  };
}

/** Lists fault kinds, such as "delay and slow-disk". */
function listKinds(test: (row: KindRow) => boolean): string {
  return kindsWhere(test)
    .join(', ')
    .replace(/, (?!.*,)/, ' and ');
}

function kindsTaking(parameter: Parameter): string {
  return listKinds(({ needs, takes }) => [...needs, ...takes].includes(parameter));
}

/** The agent validates the request too, but it would name fields instead of flags. */
async function inject(agents: AgentsClient, { node, url }: Agent, request: FaultRequest): Promise<FaultView> {
  const fault = readFault(request, node, FLAG_TERMS);
  if (typeof fault === 'string') throw wrongUsage(`${fault} [bad-request]`);
  return agents.request(`${url}/api/faults`, 'POST', request);
}

async function add(agents: AgentsClient, request: FaultRequest): Promise<FaultView> {
  return inject(agents, await agents.agentFor(request.node ?? null), request);
}

/** The default target is the leader, whose agent the first one may not know. */
async function addForClients(agents: AgentsClient, request: FaultRequest): Promise<FaultView> {
  const findLeader = async (): Promise<string | null> =>
    (await agents.request<ClusterView>(`${(await agents.agentFor(null)).url}/api/status`)).leader;
  return inject(agents, await agents.agentFor(request.node ?? (await findLeader())), request);
}

export const FAULT_ADD: Command = {
  words: ['fault', 'add'],
  family: 'client',
  summary: 'Inject a fault that expires automatically',
  details: [
    `KIND is one of ${Object.keys(FAULT_KINDS).join(', ')}.`,
    'Network faults affect the traffic between servers, or with --clients what one server sends to its clients. They never affect SSH or metrics. After a kill, the service manager restarts the server when the fault expires.',
    'Prints the fault with its id. bramble fault clear ID ends it early.',
  ],
  positionals: [{ name: 'KIND' }],
  flags: [
    {
      name: 'node',
      type: 'text',
      placeholder: 'ID',
      help: 'the target node (default: the node of the first agent, or with --clients the leader)',
    },
    {
      name: 'peer',
      type: 'text',
      placeholder: 'ID',
      help: 'the other end of the link (default: all other nodes)',
    },
    {
      name: 'direction',
      type: 'text',
      placeholder: 'DIRECTION',
      help: 'in, out or both, as seen from the node (default: both)',
    },
    {
      name: 'clients',
      type: 'switch',
      isFlagOnly: true,
      help: `for ${listKinds(({ canTargetClients }) => canTargetClients === true)}: affect the server's responses to clients instead of the traffic between servers`,
    },
    { name: 'delay', type: 'duration', placeholder: 'TIME', help: `for ${kindsTaking('delayMs')}` },
    {
      name: 'jitter',
      type: 'duration',
      placeholder: 'TIME',
      help: `for ${kindsTaking('jitterMs')}: the maximum random variation of the delay`,
    },
    { name: 'percent', type: 'text', placeholder: 'N', help: `for ${kindsTaking('percent')}` },
    {
      name: 'rate',
      type: 'text',
      placeholder: 'RATE',
      help: `for ${kindsTaking('kilobitsPerSecond')}, such as 500kbit or 1mbit`,
    },
    { name: 'ttl', type: 'duration', placeholder: 'TIME', help: 'how long the fault lasts', default: '60s' },
    ...AGENTS_FLAGS,
    JSON_FLAG,
  ],
  exits: EXITS,
  examples: [
    'bramble fault add delay --node n1 --peer n2 --delay 40ms --jitter 10ms --ttl 20s',
    'bramble fault add partition --node n1 --direction out',
    'bramble fault add loss --clients --percent 30',
    'bramble fault add pause --node n3 --ttl 5s',
  ],
  async run(context) {
    const request = readRequest(context);
    const agents = openAgents(context);
    const fault = await (request.clients ? addForClients(agents, request) : add(agents, request));
    await print(context, [fault]);
    const note = describeSubstitution(request.kind, fault.kind) ?? describeClients(fault);
    if (note !== null) context.output.message(note);
    if (fault.hand === 'tc' && fault.jitterMs !== request.jitterMs)
      context.output.message(`The kernel limits jitter to ${fault.jitterMs} ms.`);
    return EXIT.fine;
  },
};

/** Each responsive agent clears its own node. The first one also tries the nodes whose agents this command misses. */
async function clearAll(agents: AgentsClient, context: Context): Promise<Clearing> {
  const responsive = await findAgents(agents, context);
  await Promise.all(responsive.map(({ url }) => agents.request(`${url}/api/faults?here=1`, 'DELETE')));
  const { faults, unreached = faults.map(({ node }) => node) } = await agents.request<
    Faults & Partial<Clearing>
  >(`${responsive[0]?.url}/api/faults`, 'DELETE');
  const nodes = [...new Set(unreached)].filter((id) => !responsive.some(({ node }) => node === id));
  return { faults, unreached: nodes };
}

export const FAULT_CLEAR: Command = {
  words: ['fault', 'clear'],
  family: 'client',
  summary: 'Clear one fault, or all faults',
  details: [
    'Without an ID, it names each node whose agent does not respond, and fails only if a known fault remains there.',
  ],
  positionals: [{ name: 'ID', optional: true }],
  flags: [...AGENTS_FLAGS, JSON_FLAG],
  exits: EXITS,
  examples: ['bramble fault clear', 'bramble fault clear n1-8k2vq'],
  async run(context) {
    const agents = openAgents(context);
    const id = context.positionals[0];
    const { output, settings } = context;
    if (id !== undefined) {
      const { url } = await agents.agentFor(ownerOf(id));
      await agents.request(`${url}/api/faults/${encodeURIComponent(id)}`, 'DELETE');
      if (settings.switch('json')) await output.json({ id, cleared: true });
      else output.message(`Cleared ${id}.`);
      return EXIT.fine;
    }
    const clearing = await clearAll(agents, context);
    const { isCleared, message } = judgeClearing(clearing);
    if (!isCleared) throw new CommandError(message, EXIT.unreachable);
    const { unreached } = clearing;
    if (settings.switch('json'))
      await output.json({ id: null, cleared: true, ...(unreached.length > 0 && { unreached }) });
    else output.message(message);
    return EXIT.fine;
  },
};
