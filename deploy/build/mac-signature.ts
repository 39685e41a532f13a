// Signs a macOS binary ad hoc, without a certificate. macOS kills an unsigned program on Apple silicon, and a program
// with an invalid signature on every processor.
//
// A Mac uses its own `codesign`. Other systems use sigtool from conda-forge, which micromamba downloads once.
//
// The signature is verified afterwards. It holds a SHA-256 for each page of the file (see Apple's cs_blobs.h; its
// integers are big-endian).

import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, readFileSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import process from 'node:process';
import { findProgram, programPath } from '#core/node/programs.ts';
import { CACHE } from './places.ts';

const TOOLS = ['sigtool-codesign=0.1.3', 'cctools_osx-arm64=1030.6.3'];
const IDENTIFIER = 'bramble';

/** Whether this machine can sign for macOS. */
export function canSign(): boolean {
  return process.platform === 'darwin' || findProgram('micromamba') !== null;
}

export function signForMacOS(path: string): void {
  const args = ['--force', '--sign', '-', '--identifier', IDENTIFIER, path];
  if (process.platform === 'darwin') execFileSync(programPath('codesign'), args, { stdio: 'inherit' });
  else {
    const tools = join(downloadTools(), 'bin');
    const allocate = join(tools, 'arm64-apple-darwin20.0.0-codesign_allocate');
    const env = { ...process.env, CODESIGN_ALLOCATE: allocate };
    execFileSync(join(tools, 'sigtool-codesign'), args, { env, stdio: 'inherit' });
  }
  const problem = signatureProblem(readFileSync(path));
  if (problem !== null) throw new Error(`Cannot sign ${path}: ${problem}`);
}

function downloadTools(): string {
  const folder = join(CACHE, 'codesign');
  if (existsSync(folder)) return folder;
  if (!canSign()) {
    throw new Error(
      'Cannot sign for macOS: micromamba, which fetches codesign from conda-forge, is not installed',
    );
  }
  const staging = `${folder}.${process.pid}`;
  rmSync(staging, { recursive: true, force: true });
  execFileSync(
    programPath('micromamba'),
    ['create', '--yes', '--quiet', '--prefix', staging, '--channel', 'conda-forge', ...TOOLS],
    {
      stdio: ['ignore', 'ignore', 'inherit'],
    },
  );
  renameSync(staging, folder);
  return folder;
}

const MACH_O = { magic: 0xfeedfacf, headerBytes: 32, commandCount: 16, codeSignature: 0x1d } as const;
const SUPER_BLOB = 0xfade0cc0;
const CODE_DIRECTORY = 0xfade0c02;
const SHA_256 = 2;
const AD_HOC = 0x2;

/** Returns why macOS would reject the file's ad hoc signature, or null if the signature is valid. */
export function signatureProblem(file: Buffer): string | null {
  if (file.readUInt32LE(0) !== MACH_O.magic) return 'it is not a 64-bit Mach-O executable';
  const offset = signatureOffset(file);
  if (offset === null) return 'it has no signature';
  if (file.readUInt32BE(offset) !== SUPER_BLOB) return 'its signature is malformed';
  for (let index = 0; index < file.readUInt32BE(offset + 8); index++) {
    const blob = offset + file.readUInt32BE(offset + 12 + index * 8 + 4);
    if (file.readUInt32BE(blob) === CODE_DIRECTORY) return directoryProblem(file, blob, offset);
  }
  return 'its signature has no code directory';
}

function signatureOffset(file: Buffer): number | null {
  let command: number = MACH_O.headerBytes;
  for (let count = file.readUInt32LE(MACH_O.commandCount); count > 0; count--) {
    if (file.readUInt32LE(command) === MACH_O.codeSignature) return file.readUInt32LE(command + 8);
    command += file.readUInt32LE(command + 4);
  }
  return null;
}

function directoryProblem(file: Buffer, blob: number, signature: number): string | null {
  const field = (offset: number): number => file.readUInt32BE(blob + offset);
  const [flags, hashesOffset, pageCount, codeLimit] = [field(12), field(16), field(28), field(32)];
  const hashBytes = file.readUInt8(blob + 36);
  const pageBytes = 2 ** file.readUInt8(blob + 39);
  if (file.readUInt8(blob + 37) !== SHA_256) return 'its hashes are not SHA-256';
  if ((flags & AD_HOC) === 0) return 'it is not signed ad hoc';
  if (codeLimit !== signature || pageCount !== Math.ceil(codeLimit / pageBytes))
    return 'its signature does not cover the whole file';
  for (let page = 0; page < pageCount; page++) {
    const content = file.subarray(page * pageBytes, Math.min(codeLimit, (page + 1) * pageBytes));
    const start = blob + hashesOffset + page * hashBytes;
    const digest = createHash('sha256').update(content).digest();
    if (!digest.equals(file.subarray(start, start + hashBytes)))
      return `page ${page} does not match its hash`;
  }
  return null;
}
