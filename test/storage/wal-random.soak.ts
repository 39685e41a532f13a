// A thousand seeds instead of a hundred.
import './wal-random.integration.ts';
