/** The kinds of problem that Grafana's timeline "Problem history" tells apart. */

/**
 * Each with its code and colour. A row of the timeline shows the highest code, and a failure has one from 100 on.
 * Prometheus stores the codes, so keep them.
 */
export const SYMPTOMS = {
  ok: [0, 'green'],
  alert: [10, 'super-light-orange'],
  monitoring: [12, 'dark-gray'],
  backup: [15, 'super-light-blue'],
  clock: [17, 'semi-dark-blue'],
  'service warning': [20, 'super-light-purple'],
  'gateway down': [25, 'dark-blue'],
  'agent down': [30, 'gray'],
  'hot board': [35, 'light-orange'],
  'under-voltage': [40, 'dark-yellow'],
  'lost responses': [45, 'white'],
  'slow link': [50, 'super-light-yellow'],
  'lossy link': [55, 'light-blue'],
  'slow node': [60, 'yellow'],
  'lossy node': [65, 'blue'],
  'slow disk': [70, 'orange'],
  'starved of CPU': [75, 'semi-dark-yellow'],
  crashes: [80, 'semi-dark-orange'],
  'service failure': [100, 'light-purple'],
  'cut link': [105, 'super-light-red'],
  'full table': [108, 'pink'],
  'full disk': [110, 'brown'],
  'stalled disk': [115, 'dark-orange'],
  'cut off': [120, 'dark-purple'],
  'wrong key': [122, 'semi-dark-purple'],
  down: [125, 'red'],
  'read-only disk': [130, 'magenta'],
  'second cluster': [135, 'purple'],
  'writes stalled': [140, 'dark-red'],
  'no leader': [145, 'light-red'],
} as const;

export type Symptom = keyof typeof SYMPTOMS;
