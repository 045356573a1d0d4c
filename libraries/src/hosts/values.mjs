/** @type {(value: any, copies?: Map<any, any>) => any} Copies objects with their classes. */
export const deepCopy = (value, copies = new Map()) => {
  if (typeof value === "function") throw new Error("a function may hold state, and cannot be copied");
  if (typeof value !== "object" || value === null) return value;
  if (copies.has(value)) return copies.get(value);
  if (value instanceof Uint8Array) return Uint8Array.prototype.slice.call(value);
  if (ArrayBuffer.isView(value) || value instanceof ArrayBuffer || value instanceof Date) return structuredClone(value);
  const empty = value instanceof Map ? new Map() : value instanceof Set ? new Set() : Array.isArray(value) ? [] : {};
  const copy = Object.setPrototypeOf(empty, Object.getPrototypeOf(value));
  copies.set(value, copy);
  for (const key of Reflect.ownKeys(value)) {
    const property = { ...Object.getOwnPropertyDescriptor(value, key) };
    if ("value" in property) property.value = deepCopy(property.value, copies);
    Object.defineProperty(copy, key, property);
  }
  if (value instanceof Map) value.forEach((item, key) => copy.set(deepCopy(key, copies), deepCopy(item, copies)));
  if (value instanceof Set) value.forEach((item) => copy.add(deepCopy(item, copies)));
  return copy;
};

/** @type {(value: unknown) => string} Serializes data that may hold maps, sets and big integers. */
export const toJson = (value) =>
  JSON.stringify(value, (_, item) => {
    if (item instanceof Map) return Object.fromEntries(item);
    return item instanceof Set ? [...item].sort() : typeof item === "bigint" ? Number(item) : item;
  }) ?? "null";
