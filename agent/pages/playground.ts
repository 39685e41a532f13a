// The playground's route.

export { playgroundPage } from './pages.ts';
