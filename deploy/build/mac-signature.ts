// Signs a binary for macOS ad hoc, without a certificate. macOS ends an unsigned program at once on Apple silicon, and
// one with a broken signature everywhere.
//
// On a Mac its own `codesign` does it. Elsewhere the build takes the one of conda-forge's sigtool, which micromamba
// fetches once.
//
// The signature is read back: it has a SHA-256 for each page of the file (Apple's cs_blobs.h; all numbers there are
// big-endian).

import { execFileSync, spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, readFileSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import process from 'node:process';
import { CACHE } from './places.ts';

const TOOLS = ['sigtool-codesign=0.1.3', 'cctools_osx-arm64=1030.6.3'];
const IDENTIFIER = 'bramble';

/** Whether this machine can sign for macOS. */
export function canSign(): boolean {
  return process.platform === 'darwin' || spawnSync('micromamba', ['--version']).status === 0;
}

export function signForMacs(path: string): void {
  const words = ['--force', '--sign', '-', '--identifier', IDENTIFIER, path];
  if (process.platform === 'darwin') execFileSync('codesign', words, { stdio: 'inherit' });
  else {
    const tools = join(fetchedTools(), 'bin');
    const allocate = join(tools, 'arm64-apple-darwin20.0.0-codesign_allocate');
    const env = { ...process.env, CODESIGN_ALLOCATE: allocate };
    execFileSync(join(tools, 'sigtool-codesign'), words, { env, stdio: 'inherit' });
  }
  const problem = signatureProblem(readFileSync(path));
  if (problem !== null) throw new Error(`Cannot sign ${path}: ${problem}`);
}

function fetchedTools(): string {
  const folder = join(CACHE, 'codesign');
  if (existsSync(folder)) return folder;
  if (!canSign()) {
    throw new Error(
      'Cannot sign for macOS: micromamba, which fetches codesign from conda-forge, is not installed',
    );
  }
  const fresh = `${folder}.${process.pid}`;
  rmSync(fresh, { recursive: true, force: true });
  execFileSync(
    'micromamba',
    ['create', '--yes', '--quiet', '--prefix', fresh, '--channel', 'conda-forge', ...TOOLS],
    {
      stdio: ['ignore', 'ignore', 'inherit'],
    },
  );
  renameSync(fresh, folder);
  return folder;
}

const MACH_O = { magic: 0xfeedfacf, headerBytes: 32, commandCount: 16, codeSignature: 0x1d } as const;
const SUPER_BLOB = 0xfade0cc0;
const CODE_DIRECTORY = 0xfade0c02;
const SHA_256 = 2;
const AD_HOC = 0x2;

/** Says why macOS would refuse the file's ad-hoc signature; null if it would not. */
export function signatureProblem(file: Buffer): string | null {
  if (file.readUInt32LE(0) !== MACH_O.magic) return 'it is no 64-bit program for macOS';
  const at = signatureStart(file);
  if (at === null) return 'it has no signature';
  if (file.readUInt32BE(at) !== SUPER_BLOB) return 'its signature is none';
  for (let index = 0; index < file.readUInt32BE(at + 8); index++) {
    const blob = at + file.readUInt32BE(at + 12 + index * 8 + 4);
    if (file.readUInt32BE(blob) === CODE_DIRECTORY) return directoryProblem(file, blob, at);
  }
  return 'its signature has no code directory';
}

function signatureStart(file: Buffer): number | null {
  let command: number = MACH_O.headerBytes;
  for (let count = file.readUInt32LE(MACH_O.commandCount); count > 0; count--) {
    if (file.readUInt32LE(command) === MACH_O.codeSignature) return file.readUInt32LE(command + 8);
    command += file.readUInt32LE(command + 4);
  }
  return null;
}

function directoryProblem(file: Buffer, blob: number, signature: number): string | null {
  const number = (offset: number): number => file.readUInt32BE(blob + offset);
  const [flags, hashes, pages, limit] = [number(12), number(16), number(28), number(32)];
  const hashBytes = file.readUInt8(blob + 36);
  const pageBytes = 2 ** file.readUInt8(blob + 39);
  if (file.readUInt8(blob + 37) !== SHA_256) return 'its hashes are not SHA-256';
  if ((flags & AD_HOC) === 0) return 'it is not signed ad hoc';
  if (limit !== signature || pages !== Math.ceil(limit / pageBytes)) return 'a part of it is not signed';
  for (let page = 0; page < pages; page++) {
    const content = file.subarray(page * pageBytes, Math.min(limit, (page + 1) * pageBytes));
    const start = blob + hashes + page * hashBytes;
    const sum = createHash('sha256').update(content).digest();
    if (!sum.equals(file.subarray(start, start + hashBytes))) return `page ${page} has another hash`;
  }
  return null;
}
