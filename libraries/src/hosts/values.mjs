/** A function does not fit the adapter's model. */
export class Misuse extends Error {}

/** @type {(value: any, copies?: Map<any, any>) => any} Copies objects with their classes. */
export const deepCopy = (value, copies = new Map()) => {
  if (typeof value === "function") throw new Misuse("a function may hold state, and cannot be copied");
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

/** @type {(value: unknown) => string} Serializes data. Equal maps, sets and objects give equal texts. */
export const toJson = (value) =>
  JSON.stringify(value, (_, item) => {
    if (typeof item === "bigint") return Number.isSafeInteger(Number(item)) ? Number(item) : `${item}n`;
    if (typeof item === "number" && !Number.isFinite(item)) return String(item);
    if (typeof item !== "object" || item === null || Array.isArray(item)) return item;
    if (item instanceof Set) return Array.from(item, toJson).sort().map((text) => JSON.parse(text));
    if (item instanceof ArrayBuffer) return [...new Uint8Array(item)];
    if (item instanceof DataView) return [...new Uint8Array(item.buffer, item.byteOffset, item.byteLength)];
    if (typeof item.next === "function" && Symbol.iterator in item) return [...item];
    const entries = item instanceof Map ? [...item] : Object.entries(item);
    if (item instanceof Promise) throw new Misuse("its result holds a promise; await it");
    if (entries.length === 0 && /\.#\w/.test(String(item.constructor))) {
      throw new Misuse(`its result holds a ${item.constructor.name}, whose fields are private; return plain data`);
    }
    const named = entries.map(([key, own]) => [typeof key === "object" ? toJson(key) : String(key), own]);
    return entries.length === 0 || item instanceof String ? item : Object.fromEntries(named.sort(([a], [b]) => (a < b ? -1 : 1)));
  }) ?? "null";

/** Replaces `Math.random` by a generator that can be seeded, and returns the function that seeds it. */
export const replaceRandom = () => {
  let state = Math.floor(Math.random() * 2 ** 32);
  const next = () => {
    state = (state + 0x9e3779b9) | 0;
    const first = Math.imul(state ^ (state >>> 16), 0x85ebca6b);
    const second = Math.imul(first ^ (first >>> 13), 0xc2b2ae35);
    return (second ^ (second >>> 16)) >>> 0;
  };
  Math.random = () => (next() * 2 ** 21 + (next() >>> 11)) / 2 ** 53;
  return (seed = 0) => void (state = seed);
};
