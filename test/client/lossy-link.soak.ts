// The lossy link in full: 20 clients × 200 appends.
import './lossy-link.integration.ts';
