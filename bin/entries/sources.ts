// The subpath entry points of the package, such as `bramble/cli`. They exist for programs that already import them;
// bramble's own code imports these files by path. Each .mjs file in this folder lists the names that stay available.

export * as cli from '../../cli/index.ts';
export * as wrapper from '../../cli/start-wrapper.ts';
export * as faults from '../../core/base/fault-kinds.ts';
export * as sim from '../../sim/index.ts';
