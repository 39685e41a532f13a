// Cuts the power at every byte of the batch, instead of samples.
import './power-cut.integration.ts';
