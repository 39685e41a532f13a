// The functions that we use and Node 20 lacks. esbuild lowers only syntax, so the npm package's bundles inject these in
// place of the built-in ones. The global objects of a program that imports bramble stay unchanged.

function withResolvers<T>(): PromiseWithResolvers<T> {
  const result = {} as PromiseWithResolvers<T>;
  result.promise = new Promise((resolve, reject) => Object.assign(result, { resolve, reject }));
  return result;
}

function groupIntoMap<K, T>(items: Iterable<T>, keyOf: (item: T, index: number) => K): Map<K, T[]> {
  const groups = new Map<K, T[]>();
  let index = 0;
  for (const item of items) {
    const key = keyOf(item, index++);
    const group = groups.get(key);
    if (group === undefined) groups.set(key, [item]);
    else group.push(item);
  }
  return groups;
}

export { groupIntoMap as 'Map.groupBy', withResolvers as 'Promise.withResolvers' };
