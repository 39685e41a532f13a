/** Serializers write the unset fields of a transaction's operation as null or false. Such fields request nothing. */

/**
 * Returns the operation without its unset fields. A null stays where it has a meaning, or where ignoring it would drop
 * an intended condition or amount. With `isLegacy`, `expect: null` is a condition only in a compare-and-swap.
 */
export function withoutUnsetFields(write: object, isLegacy: boolean): Record<string, unknown> {
  const isUnset = ([name, value]: [string, unknown]): boolean => {
    if (name === 'bound') return !value;
    if (value !== null) return false;
    if (name === 'expect') return isLegacy && !('cas' in write);
    // Earlier releases ignored it in these verbs.
    if (name === 'ifRevision')
      return ['cas', 'add', 'append'].some((verb) => verb in write) && !('put' in write || 'delete' in write);
    return !(name === 'by' && 'add' in write);
  };
  return Object.fromEntries(Object.entries(write).filter((field) => !isUnset(field)));
}
