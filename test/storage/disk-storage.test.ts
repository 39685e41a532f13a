import test from 'ava';
import { openTest, temporaryDirectory } from '../support/storage-kit.ts';
import { storageContract } from './contract.ts';

storageContract(test, 'openStorage', async (t) => {
  const directory = await temporaryDirectory(t);
  return { open: () => openTest(directory) };
});

storageContract(test, 'openStorage with many logs', async (t) => {
  const directory = await temporaryDirectory(t);
  return { open: () => openTest(directory, { logsCheckedMax: 0 }) };
});
