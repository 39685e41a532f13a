// Removes the symbol table and the debug sections from an ELF executable, as `strip` does. They take 20 to 25 MB in
// Node's binaries. `strip` itself is not used: few machines have one for another architecture, and its output differs
// between versions.
//
// An executable ends with the parts that are not loaded at run time: those sections, the section name table, and the
// section header table. Stripping drops everything after the last loaded byte, then appends the name table and a
// shorter header table. Only little-endian 64-bit ELF is supported.

const HEADER = { sectionTableOffset: 40, entrySize: 58, entryCount: 60, namesIndex: 62 } as const;
const SECTION = { type: 4, flags: 8, offset: 24, size: 32, bytes: 64 } as const;
const SHF_ALLOC = 2n;
const SHT_NOBITS = 8;
const SHT_NULL = 0;

export function stripExecutable(file: Buffer): Buffer {
  if (file.readUInt32BE(0) !== 0x7f454c46 || file[4] !== 2 || file[5] !== 1) {
    throw new Error('Cannot strip: not a 64-bit little-endian ELF file');
  }
  const tableOffset = Number(file.readBigUInt64LE(HEADER.sectionTableOffset));
  const count = file.readUInt16LE(HEADER.entryCount);
  const namesIndex = file.readUInt16LE(HEADER.namesIndex);
  const sections = Array.from({ length: count }, (_, index) => {
    const headerOffset = tableOffset + index * SECTION.bytes;
    const header = Buffer.from(file.subarray(headerOffset, headerOffset + SECTION.bytes));
    const type = header.readUInt32LE(SECTION.type);
    const offset = Number(header.readBigUInt64LE(SECTION.offset));
    const size = Number(header.readBigUInt64LE(SECTION.size));
    const isLoaded = type === SHT_NULL || (header.readBigUInt64LE(SECTION.flags) & SHF_ALLOC) !== 0n;
    return { header, loaded: isLoaded, offset, end: type === SHT_NOBITS ? offset : offset + size };
  });
  const keptCount = sections.findLastIndex((section) => section.loaded) + 1;
  const end = Math.max(...sections.slice(0, keptCount).map((section) => section.end));
  const nameTable = sections[namesIndex];
  const droppedSections = sections.slice(keptCount);
  if (
    nameTable === undefined ||
    sections.slice(0, keptCount).some((section) => !section.loaded) ||
    droppedSections.some((section) => section.offset < end)
  ) {
    throw new Error('Cannot strip: sections that are loaded do not come before all others');
  }
  const nameBytes = file.subarray(nameTable.offset, nameTable.end);
  const newTableOffset = Math.ceil((end + nameBytes.length) / 8) * 8;
  const padding = Buffer.alloc(newTableOffset - end - nameBytes.length);
  nameTable.header.writeBigUInt64LE(BigInt(end), SECTION.offset);
  const loadedPart = Buffer.from(file.subarray(0, end));
  loadedPart.writeBigUInt64LE(BigInt(newTableOffset), HEADER.sectionTableOffset);
  loadedPart.writeUInt16LE(keptCount + 1, HEADER.entryCount);
  loadedPart.writeUInt16LE(keptCount, HEADER.namesIndex);
  const table = [...sections.slice(0, keptCount), nameTable].map((section) => section.header);
  return Buffer.concat([loadedPart, nameBytes, padding, ...table]);
}
