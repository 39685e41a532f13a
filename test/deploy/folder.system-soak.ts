import { isSearch } from '../support/scale.ts';
import { defineFolderTests } from './folders/takeovers.ts';

defineFolderTests(isSearch ? 100 : 15);
