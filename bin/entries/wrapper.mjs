// The entry `bramble/wrapper`: the wrapper of `bramble lock NAME -- CMD`.

import entries from './load.cjs';

export const { startWrapper } = entries.wrapper;
