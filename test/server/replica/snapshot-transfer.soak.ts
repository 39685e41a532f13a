// A thousand seeds instead of a hundred.
import './snapshot-transfer.integration.ts';
