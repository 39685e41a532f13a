// The large histories with 100,000 operations.
import './large.integration.ts';
