import test from 'ava';
import { MemoryDisk, MemoryStorage } from '../support/memory-storage.ts';
import { storageContract } from './contract.ts';

storageContract(test, 'MemoryStorage', async () => {
  const disk = new MemoryDisk();
  return { open: async () => new MemoryStorage(disk) };
});
