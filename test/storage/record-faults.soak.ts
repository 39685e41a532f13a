// Tries many more seeds.
import './record-faults.test.ts';
