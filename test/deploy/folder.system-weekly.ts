import { defineFolderTests } from './folders/takeovers.ts';

defineFolderTests(100);
