// A thousand seeds instead of a hundred.
import './held-records.integration.ts';
