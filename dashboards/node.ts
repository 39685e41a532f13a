// The dashboard "Node": one Raspberry Pi, from its power supply to the server's loop.

import { VariableHide, type VariableModel } from '@grafana/grafana-foundation-sdk/dashboard';
import { expressions, NODE_SCOPE } from './expressions.ts';
import { OFF_ON_BAD } from './labels.ts';
import { dashboard, NODE_VARIABLES } from './layout.ts';
import { heat, lines, stat, states } from './panels.ts';

const ask = expressions(NODE_SCOPE);

/** What the maker of the card promises. Cards for cameras have more, the cheapest less. */
const ENDURANCE: VariableModel = {
  type: 'custom' as VariableModel['type'],
  name: 'endurance',
  label: 'Card endures (TB written)',
  query: '10,30,100,300',
  current: { text: '30', value: '30', selected: true },
  options: ['10', '30', '100', '300'].map((value) => ({ text: value, value, selected: value === '30' })),
  hide: VariableHide.DontHide,
};

export const node = dashboard({
  uid: 'bramble-node',
  title: 'Node',
  description: 'One Raspberry Pi: power, heat, card, network, clock, and the server that runs on it.',
  variables: [...NODE_VARIABLES, ENDURANCE],
  sections: [
    {
      title: 'Now',
      panels: [
        stat({
          title: 'Board',
          description:
            'Model, and what it keeps its data on. Data on "sd-card" is bad in the long run: use an SSD.',
          unit: 'none',
          width: 7,
          show: 'name',
          queries: [{ expression: ask.board, legend: '{{board}}' }],
          nothing: ['no data', 'red'],
          thresholds: ['blue'],
        }),
        stat({
          title: 'Server is up for',
          description: 'Less than the time since the last upgrade is bad: it was restarted.',
          unit: 's',
          width: 4,
          queries: [{ expression: ask.serverUptime, legend: 'uptime' }],
          thresholds: ['orange', [60, 'green']],
          nothing: ['no answer', 'red'],
        }),
        stat({
          title: 'Restarts',
          description:
            'How often the server started anew within the shown time. A restart that you did not ask for is bad: see its journal.',
          unit: 'none',
          width: 3,
          queries: [{ expression: ask.restarts, legend: 'restarts' }],
          nothing: ['no answer', 'red'],
          thresholds: ['green', [1, 'orange']],
        }),
        stat({
          title: 'Power too weak',
          description:
            '"yes" is bad: the supply drops below 4.63 V, writes may be damaged. Use the official one.',
          unit: 'none',
          width: 3,
          queries: [{ expression: ask.underVoltage, legend: 'under-voltage' }],
          words: OFF_ON_BAD,
          thresholds: ['green', [1, 'red']],
          nothing: ['unknown', 'transparent'],
        }),
        stat({
          title: 'Free for data',
          description: 'Below 1 GB is bad: soon appends are refused. Trim logs, or give it a larger disk.',
          unit: 'bytes',
          width: 3,
          queries: [{ expression: ask.diskFree, legend: 'free' }],
          thresholds: ['red', [1e9, 'orange'], [4e9, 'green']],
          nothing: ['no answer', 'red'],
        }),
        stat({
          title: 'Card lasts (years)',
          description:
            'Until the disk has taken as much as its maker promises, if the shown time were always so. Less than two years is bad: choose the endurance of your card above.',
          unit: 'none',
          width: 4,
          decimals: 1,
          queries: [{ expression: ask.cardLifeYears, legend: 'years' }],
          thresholds: ['red', [2, 'orange'], [5, 'green']],
          nothing: ['never', 'green'],
        }),
      ],
    },
    {
      title: 'Server',
      panels: [
        lines({
          title: 'Loop lag (p99)',
          description:
            'How late the server runs its timers. Above 50 ms is bad: heartbeats are late and elections may follow.',
          unit: 's',
          width: 12,
          min: 0,
          softMax: 0.02,
          queries: [{ expression: ask.loopLag, legend: 'late by' }],
          thresholds: ['green', [0.05, 'orange'], [0.15, 'red']],
        }),
        lines({
          title: 'Memory of the server',
          description: 'Some hundred MB are normal. Growing for days is bad.',
          unit: 'bytes',
          width: 12,
          min: 0,
          softMax: 200_000_000,
          queries: [{ expression: ask.serverMemory, legend: 'resident' }],
        }),
      ],
    },
    {
      title: 'Disk',
      panels: [
        heat({
          title: 'Time to keep a write (fsync)',
          description:
            'How many writes took how long. Good is one band near the bottom. Bad are cells high up: stalls of the card, and above 1 s elections may follow.',
          unit: 's',
          width: 12,
          queries: [{ expression: ask.fsyncBuckets, legend: '{{le}}' }],
        }),
        lines({
          title: 'Written a day',
          description: 'At the present pace, all programs together. Above 50 GB a day is bad for a card.',
          unit: 'decbytes',
          width: 12,
          min: 0,
          softMax: 1_000_000_000,
          queries: [{ expression: ask.writtenPerDay, legend: '{{device}}' }],
          thresholds: ['green', [5e10, 'orange']],
        }),
      ],
    },
    {
      title: 'Machine',
      panels: [
        lines({
          title: 'Programs wait for',
          description:
            'Share of the time in which at least one program had to wait (pressure stall). Above 20 % for long is bad. The kernel of a Pi counts it only with psi=1 on its command line.',
          unit: 'percentunit',
          width: 12,
          min: 0,
          softMax: 0.25,
          queries: [
            { expression: ask.pressureCpu, legend: 'processor' },
            { expression: ask.pressureIo, legend: 'disk' },
            { expression: ask.pressureMemory, legend: 'memory' },
          ],
          thresholds: ['green', [0.2, 'orange']],
        }),
        lines({
          title: 'Processor and memory used',
          description:
            'Memory above 90 % is bad: the kernel will end programs. A processor at 100 % delays elections.',
          unit: 'percentunit',
          width: 12,
          min: 0,
          max: 1,
          queries: [
            { expression: ask.cpuUsed, legend: 'processor' },
            { expression: ask.memoryUsed, legend: 'memory' },
          ],
          thresholds: ['green', [0.9, 'red']],
        }),
        lines({
          title: 'Datagrams lost in the kernel',
          description:
            'The kernel drops datagrams when a socket’s buffer is full. Anything above 0 is bad: raise net.core.rmem_max, or see what keeps the server from reading.',
          unit: 'pps',
          width: 12,
          min: 0,
          softMax: 2,
          queries: [
            { expression: ask.socketDrops, legend: 'of bramble' },
            { expression: ask.udpDrops, legend: 'of all programs' },
          ],
          thresholds: ['green', [1, 'red']],
        }),
        lines({
          title: 'Clock: possible error',
          description:
            'Locks do not depend on it, but logs and these graphs do. Climbing steadily is bad: no time server is reached.',
          unit: 's',
          width: 12,
          min: 0,
          softMax: 0.1,
          queries: [{ expression: ask.clockError, legend: 'at most' }],
          thresholds: ['green', [1, 'orange']],
        }),
      ],
    },
    {
      title: 'Gateway (empty on nodes without one)',
      panels: [
        lines({
          title: 'Requests by outcome',
          description:
            'Refused ones are usual: a held lock, an absent key. Many "unknown" are bad: the servers do not answer in time.',
          unit: 'reqps',
          width: 12,
          min: 0,
          softMax: 1,
          queries: [{ expression: ask.gatewayRequests, legend: '{{outcome}}' }],
        }),
        lines({
          title: 'Connections to the gateway',
          description:
            'Streams are locks and readers that follow. Reaching 2,048 connections is bad: the gateway then closes some.',
          unit: 'none',
          width: 12,
          min: 0,
          softMax: 10,
          queries: [
            { expression: ask.gatewayConnections, legend: 'connections' },
            { expression: ask.gatewayStreams, legend: 'streams' },
          ],
          thresholds: ['green', [2_000, 'red']],
        }),
      ],
    },
    {
      title: 'Raspberry Pi: power and heat (empty on other machines)',
      panels: [
        lines({
          title: 'Temperature',
          description:
            'The temperature of the processor. From 80 °C on it slows down, at 85 °C strongly: give it air or a heat sink.',
          unit: 'celsius',
          width: 12,
          min: 20,
          max: 100,
          queries: [{ expression: ask.temperature, legend: 'processor' }],
          thresholds: ['green', [70, 'orange'], [80, 'red']],
        }),
        lines({
          title: 'Processor frequency',
          description: 'Low while idle is normal. Low at work is bad: too hot, or too little power.',
          unit: 'hertz',
          width: 12,
          min: 0,
          softMax: 1_000_000_000,
          queries: [{ expression: ask.frequency, legend: 'mean of the cores' }],
        }),
        states({
          title: 'What the firmware complains of',
          description:
            'Red is bad: the supply is too weak, or the processor is slowed down by it or by heat.',
          unit: 'none',
          width: 24,
          axisWidth: 130,
          queries: [{ expression: ask.throttled, legend: '{{condition}}' }],
          words: OFF_ON_BAD,
        }),
      ],
    },
  ],
});
