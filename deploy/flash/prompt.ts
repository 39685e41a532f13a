// Prompts for the Wi-Fi password without echoing it.

import process from 'node:process';
import { createInterface } from 'node:readline/promises';
import { Writable } from 'node:stream';

/** Throws if stdin is not a terminal. */
export async function promptForPassword(prompt: string): Promise<string> {
  if (!process.stdin.isTTY) {
    throw new Error(
      'there is no terminal to prompt for the Wi-Fi password: set bramble_wifi_password in the inventory',
    );
  }
  process.stderr.write(prompt);
  const discard = new Writable({ write: (_chunk, _encoding, done) => done() });
  const lines = createInterface({ input: process.stdin, output: discard, terminal: true });
  try {
    return await lines.question('');
  } finally {
    lines.close();
    process.stderr.write('\n');
  }
}
