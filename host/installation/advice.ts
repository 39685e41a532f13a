/**
 * Advice that several set-up messages share. A step that destroys data comes with what it deletes and with the step that
 * keeps it. Every step works where sudo needs a password, so none pipes sudo's output through SSH.
 */

const PURGE = 'run sudo apt purge bramble and install the package again';
const PURGE_DELETES = 'this machine’s keys, tokens, settings and replica of the data';
const BACK_UP = 'sudo systemctl stop bramble && sudo bramble backup FILE --data /var/lib/bramble';

export const ERASE_ADVICE = `To start over instead, ${PURGE}. That deletes ${PURGE_DELETES}, so data that no other node has is lost. To keep it, first run: ${BACK_UP}`;

export const CLONE_ADVICE = `To make a clone a further node, ${PURGE}. Then run sudo bramble join --node NEW-NAME. The purge deletes ${PURGE_DELETES}; the other nodes keep theirs. To keep this replica too, first run: ${BACK_UP}`;

/** The data directory itself stays, because it may be a mount point. */
export const SET_DATA_ASIDE = `It keeps the old data in /var/lib/bramble.old.*:
  sudo systemctl stop bramble-gateway bramble-agent bramble
  sudo find /var/lib/bramble -mindepth 1 -maxdepth 1 -exec mv -t "$(sudo mktemp -d /var/lib/bramble.old.XXXX)" {} +`;

/** `host` is a node, as SSH reaches it. */
export const clientSteps = (host: string): string =>
  `run these there, and paste the invitation at the prompt:\n  ssh -t ${host} sudo bramble invite --client\n  bramble join`;

export const nodeSteps = (host: string): string =>
  `run these on your computer, and paste the invitation at the prompt:\n  ssh -t ${host} sudo bramble invite\n  ssh -t NEW-NODE sudo bramble join`;
