/** Explains the files that a node keeps because of a power cut. It reports them like newer files, by their paths. No IO. */

const DAMAGED = /\/\.bramble\/damaged-\d+$/;
const SALVAGED = /\/\.bramble\/salvaged-\d+\/(.+)$/s;

/** Null for any other path. */
export function describePowerCut(path: string, node: string): string | null {
  const file = SALVAGED.exec(path)?.[1];
  if (file !== undefined)
    return `"${file}" was empty after a power cut, and the service continued with it; its saved content is in ${path} on ${node}`;
  return DAMAGED.test(path)
    ? `files were empty after a power cut, so the service continued from the last save; the local files are in ${path} on ${node}`
    : null;
}

export function remedyForPowerCut(path: string, node: string): string | null {
  if (SALVAGED.test(path))
    return `if the service needs that content, copy it over the empty file on the holder, and restart the service. Then delete it from .bramble on ${node}`;
  return DAMAGED.test(path)
    ? `that copy may also have the changes of the last seconds. Take what you need from it on ${node}, and then delete it or move it out of the folder`
    : null;
}
