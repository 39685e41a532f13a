// The "Node" dashboard: one Raspberry Pi, from its power supply to the server's event loop.

import { VariableHide, type VariableModel } from '@grafana/grafana-foundation-sdk/dashboard';
import { expressions } from './expressions.ts';
import { TEMPERATURE_THRESHOLDS, YES_IS_BAD } from './labels.ts';
import { dashboard, NODE_VARIABLES } from './layout.ts';
import { heatmap, stat, stateTimeline, timeSeries } from './panels.ts';
import { instant, NODE_SCOPE } from './promql.ts';

const now = expressions(instant(NODE_SCOPE));
const expr = expressions(NODE_SCOPE);

/** The SD card's rated endurance. High-endurance cards have more, the cheapest less. */
const ENDURANCE: VariableModel = {
  type: 'custom' as VariableModel['type'],
  name: 'endurance',
  label: 'SD card endurance (TBW)',
  query: '10,30,100,300',
  current: { text: '30', value: '30', selected: true },
  options: ['10', '30', '100', '300'].map((value) => ({ text: value, value, selected: value === '30' })),
  hide: VariableHide.DontHide,
};

export const node = dashboard({
  uid: 'bramble-node',
  title: 'Node',
  description: 'One Raspberry Pi: power, temperature, disk, network, clock and the bramble server.',
  variables: [...NODE_VARIABLES, ENDURANCE],
  sections: [
    {
      title: 'Heat, power and disk',
      panels: [
        stat({
          title: 'Temperature now',
          description: 'CPU temperature. From 80 °C it is bad: the CPU slows down.',
          unit: 'celsius',
          width: 8,
          decimals: 0,
          queries: [{ expression: now.temperature, legend: 'CPU' }],
          thresholds: TEMPERATURE_THRESHOLDS,
          noData: ['no sensor', 'transparent'],
        }),
        stat({
          title: 'Throttled',
          description: '"yes" is bad: the firmware slows the CPU because of heat or low voltage.',
          unit: 'none',
          width: 8,
          queries: [{ expression: now.throttling, legend: 'throttled' }],
          valueLabels: YES_IS_BAD,
          thresholds: ['green', [1, 'red']],
          noData: ['unknown', 'transparent'],
        }),
        stat({
          title: 'Under-voltage',
          description:
            '"yes" is bad: the supply drops below 4.63 V, which can corrupt writes. Use the official power supply.',
          unit: 'none',
          width: 8,
          queries: [{ expression: now.underVoltage, legend: 'under-voltage' }],
          valueLabels: YES_IS_BAD,
          thresholds: ['green', [1, 'red']],
          noData: ['unknown', 'transparent'],
        }),
        stat({
          title: 'Free disk space',
          description: 'Below 1 GB is bad: appends will soon be rejected. Trim logs or use a larger disk.',
          unit: 'bytes',
          width: 8,
          queries: [{ expression: now.diskFree, legend: 'free' }],
          thresholds: ['red', [1e9, 'orange'], [4e9, 'green']],
          noData: ['no data', 'red'],
        }),
        stat({
          title: 'SD card life (years)',
          description:
            'Time until a new SD card reaches its rated endurance at the selected range’s write rate, from all programs. Less than two years is bad. Select your SD card’s endurance above.',
          unit: 'none',
          width: 8,
          decimals: 1,
          queries: [{ expression: now.cardLifeYears, legend: 'years' }],
          thresholds: ['red', [2, 'orange'], [5, 'green']],
          valueLabels: { [-1]: ['no SD card', 'transparent'], [-2]: ['no writes', 'green'] },
          noData: ['unknown', 'transparent'],
        }),
        stat({
          title: 'Server uptime',
          description: 'An uptime shorter than the time since the last upgrade is bad: the server restarted.',
          unit: 's',
          width: 8,
          queries: [{ expression: now.serverUptime, legend: 'uptime' }],
          thresholds: ['orange', [60, 'green']],
          noData: ['no data', 'red'],
        }),
        stat({
          title: 'Last disk check',
          description:
            'Time since the server finished reading all its files, which it does after a start and once a week. More than eight days is bad: the check does not finish.',
          unit: 's',
          width: 8,
          queries: [{ expression: now.diskCheckAge, legend: 'age' }],
          thresholds: ['green', [8 * 86_400, 'orange']],
          noData: ['none yet', 'transparent'],
        }),
        stat({
          title: 'Disk repairs',
          description:
            'Records and files that the server has ever repaired on this disk. Any is bad: replace the SD card.',
          unit: 'none',
          width: 8,
          queries: [{ expression: now.diskRepairs, legend: 'repairs' }],
          thresholds: ['green', [1, 'orange']],
          noData: ['unknown', 'transparent'],
        }),
        stat({
          title: 'Damaged records',
          description:
            'Records that wait for an intact copy from another server. Any is bad: start the servers that are down.',
          unit: 'none',
          width: 8,
          queries: [{ expression: now.diskDamage, legend: 'records' }],
          thresholds: ['green', [1, 'red']],
          noData: ['unknown', 'transparent'],
        }),
        timeSeries({
          title: 'Temperature',
          description:
            'CPU temperature. The CPU slows down at 80 °C, and sharply at 85 °C: improve airflow or add a heat sink.',
          unit: 'celsius',
          width: 12,
          height: 6,
          min: 20,
          max: 100,
          queries: [{ expression: expr.temperature, legend: 'CPU' }],
          thresholds: TEMPERATURE_THRESHOLDS,
        }),
        heatmap({
          title: 'fsync latency',
          description:
            'The distribution of fsync latency. One band near the bottom is normal. High cells are bad: the disk stalls, and stalls above 1 s can trigger elections.',
          unit: 's',
          width: 12,
          height: 6,
          queries: [{ expression: expr.fsyncBuckets, legend: '{{le}}' }],
        }),
        stateTimeline({
          title: 'Firmware throttling flags',
          description: 'Red is bad: the voltage is too low, or the CPU is throttled by low voltage or heat.',
          unit: 'none',
          width: 12,
          height: 6,
          axisWidth: 130,
          queries: [{ expression: expr.throttled, legend: '{{condition}}' }],
          valueLabels: YES_IS_BAD,
        }),
        timeSeries({
          title: 'Bytes written per day',
          description:
            'All processes together, extrapolated from the current rate. Above 50 GB per day is bad for an SD card.',
          unit: 'decbytes',
          width: 12,
          height: 6,
          min: 0,
          softMax: 1_000_000_000,
          queries: [{ expression: expr.writtenPerDay, legend: '{{device}}' }],
          thresholds: ['green', [5e10, 'orange']],
        }),
      ],
    },
    {
      title: 'Server',
      panels: [
        stat({
          title: 'Board',
          description:
            'The model and the data directory’s storage device. Data on "sd-card" is bad in the long run: use an SSD.',
          unit: 'none',
          fontSize: 22,
          width: 18,
          show: 'name',
          queries: [{ expression: now.board, legend: '{{board}}' }],
          noData: ['no data', 'red'],
          thresholds: ['blue'],
        }),
        stat({
          title: 'Restarts',
          description:
            'Server restarts in the selected range. An unplanned restart is bad: check the server’s journal.',
          unit: 'none',
          width: 6,
          queries: [{ expression: now.restarts, legend: 'restarts' }],
          noData: ['no data', 'red'],
          thresholds: ['green', [1, 'orange']],
        }),
        timeSeries({
          title: 'Event loop lag (p99)',
          description:
            'How late the server runs its timers. Above 50 ms is bad: heartbeats are late and elections may follow.',
          unit: 's',
          width: 12,
          min: 0,
          softMax: 0.02,
          queries: [{ expression: expr.loopLag, legend: 'lag' }],
          thresholds: ['green', [0.05, 'orange'], [0.15, 'red']],
        }),
        timeSeries({
          title: 'Server memory',
          description: 'A few hundred MB is normal. Growth over several days is bad.',
          unit: 'bytes',
          width: 12,
          min: 0,
          softMax: 200_000_000,
          queries: [{ expression: expr.serverMemory, legend: 'resident' }],
        }),
      ],
    },
    {
      title: 'Machine',
      panels: [
        timeSeries({
          title: 'Pressure stall (PSI)',
          description:
            'The share of time in which at least one process was stalled. A sustained value above 20 % is bad. A Raspberry Pi reports it only with psi=1 on the kernel command line.',
          unit: 'percentunit',
          width: 12,
          min: 0,
          softMax: 0.25,
          queries: [
            { expression: expr.pressureCpu, legend: 'CPU' },
            { expression: expr.pressureIo, legend: 'disk' },
            { expression: expr.pressureMemory, legend: 'memory' },
          ],
          thresholds: ['green', [0.2, 'orange']],
        }),
        timeSeries({
          title: 'CPU and memory usage',
          description:
            'Memory above 90 % is bad: the kernel may kill processes. CPU at 100 % delays elections.',
          unit: 'percentunit',
          width: 12,
          min: 0,
          max: 1,
          queries: [
            { expression: expr.cpuUsed, legend: 'CPU' },
            { expression: expr.memoryUsed, legend: 'memory' },
          ],
          thresholds: ['green', [0.9, 'red']],
        }),
        timeSeries({
          title: 'UDP receive buffer drops',
          description:
            'The kernel drops datagrams when a socket’s buffer is full. Any value above 0 is bad: raise net.core.rmem_max, or find out what blocks the server.',
          unit: 'pps',
          width: 12,
          min: 0,
          softMax: 2,
          queries: [
            { expression: expr.socketDrops, legend: 'bramble' },
            { expression: expr.udpDrops, legend: 'all processes' },
          ],
          thresholds: ['green', [1, 'red']],
        }),
        timeSeries({
          title: 'Maximum clock error',
          description:
            'Locks do not depend on the clock, but log timestamps and these graphs do. The value rises between two contacts with the time server, under systemd-timesyncd for up to 34 minutes, to about 1 s. Above 2 s is bad: no time server is reachable.',
          unit: 's',
          width: 12,
          min: 0,
          softMax: 2.5,
          queries: [{ expression: expr.clockError, legend: 'maximum error' }],
          // The kernel adds 0.5 ms per second, and calls the clock unsynchronised at 16 s.
          thresholds: ['green', [2, 'orange'], [16, 'red']],
        }),
        timeSeries({
          title: 'CPU frequency',
          description:
            'A low frequency is normal while idle. Under load it is bad: the board is too hot or under-powered.',
          unit: 'hertz',
          width: 24,
          height: 5,
          min: 0,
          softMax: 1_000_000_000,
          queries: [{ expression: expr.frequency, legend: 'mean of the cores' }],
        }),
      ],
    },
    {
      title: 'Gateway',
      isCollapsed: true,
      panels: [
        timeSeries({
          title: 'Requests by outcome',
          description:
            'Refusals are normal, for example for a held lock or a missing key. Many "unknown" outcomes are bad: requests to the servers time out.',
          unit: 'reqps',
          width: 12,
          min: 0,
          softMax: 1,
          queries: [{ expression: expr.gatewayRequests, legend: '{{outcome}}' }],
        }),
        timeSeries({
          title: 'Connections to the gateway',
          description:
            'Streams are held locks and following readers. Reaching 2,048 connections is bad: the gateway then closes some.',
          unit: 'none',
          width: 12,
          min: 0,
          softMax: 10,
          queries: [
            { expression: expr.gatewayConnections, legend: 'connections' },
            { expression: expr.gatewayStreams, legend: 'streams' },
          ],
          thresholds: ['green', [2_000, 'red']],
        }),
        stateTimeline({
          title: 'Gateway',
          description:
            'Whether the gateway responds. "down" is bad: HTTP and Python clients must use another node. "unknown": the agent is down.',
          unit: 'none',
          width: 24,
          height: 4,
          queries: [{ expression: expr.gatewayUp, legend: '{{node}}' }],
          valueLabels: { 0: ['down', 'red'], 1: ['up', 'green'], [-1]: ['unknown', 'yellow'] },
        }),
      ],
    },
  ],
});
