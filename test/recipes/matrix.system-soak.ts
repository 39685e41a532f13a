// The matrix of recipes and ordinary events.

import * as clusterEvents from './cluster-events.ts';
import { testColumn } from './matrix.ts';
import * as nodeEvents from './node-events.ts';

for (const column of Object.values({ ...nodeEvents, ...clusterEvents })) testColumn(column);
