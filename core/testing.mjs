// import … from 'bramble/testing': the same objects as require gives, by their names.

import library from './testing.cjs';

export const { startServer } = library;
