/** Serializers write the unset fields of a transaction's operation as null or false. Such fields request nothing. */

/**
 * Returns the operation without its unset fields. A null stays where it has a meaning, or where ignoring it would drop
 * an intended condition or amount.
 */
export function withoutUnsetFields(write: object): Record<string, unknown> {
  const isUnset = ([name, value]: [string, unknown]): boolean => {
    if (name === 'bound') return !value;
    if (value !== null) return false;
    if (name === 'expect' || name === 'ifRevision') return false;
    return !(name === 'by' && 'add' in write);
  };
  return Object.fromEntries(Object.entries(write).filter((field) => !isUnset(field)));
}
