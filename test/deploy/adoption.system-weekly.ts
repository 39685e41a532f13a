import { isSearch } from '../support/scale.ts';
import { defineAdoptionTests } from './folders/adoption.ts';

defineAdoptionTests(isSearch ? 10 : 5);
