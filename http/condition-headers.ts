/** The names under which a client may send a condition or a fencing token. A change honours such a header or refuses it. */

/** RFC 9110 has a write ignore If-Modified-Since. */
const CONDITION_LIKE = /^(x-)?(bramble-|fenc(e|ing)-token$|if-(?!modified-since$))/;

/** `name` is in lower case. */
export const mayBeCondition = (name: string): boolean => CONDITION_LIKE.test(name.replaceAll('_', '-'));
