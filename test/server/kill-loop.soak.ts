// The full number of kills.
import './kill-loop.integration.ts';
