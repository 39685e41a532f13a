import { defineAdoptionTests } from './folders/adoption.ts';

defineAdoptionTests(10);
