// Tries many more seeds.
import './record-faults.integration.ts';
