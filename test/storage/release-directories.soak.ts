// Cuts the power at every call, instead of every fifth.
import './release-directories.integration.ts';
