/**
 * A file system for inspection. It opens every file read-only, even in mode 'write', so that it works on a read-only
 * disk. Any modification throws an AssertionError.
 */

import { AssertionError } from '../../base/assert.ts';
import type { FileSystem } from './file-system.ts';

export function readOnlyFileSystem(fileSystem: FileSystem): FileSystem {
  const refuse = (): never => {
    throw new AssertionError('attempt to modify a read-only file system');
  };
  return {
    open: (path, mode) => (mode === 'read' || mode === 'write' ? fileSystem.open(path, 'read') : refuse()),
    list: (path) => fileSystem.list(path),
    status: (path) => fileSystem.status(path),
    readLink: (path) => fileSystem.readLink(path),
    space: (path) => fileSystem.space(path),
    processId: fileSystem.processId,
    processStart: (processId) => fileSystem.processStart(processId),
    lock: refuse,
    makeDirectory: refuse,
    syncDirectory: refuse,
    link: refuse,
    symbolicLink: refuse,
    rename: refuse,
    remove: refuse,
  };
}
