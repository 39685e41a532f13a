// Tries every call and every state that a crash can leave, instead of samples.
import './crash.integration.ts';
