/** A symbol that another process can find by name: `Symbol.for(key)`, or a well-known one such as `Symbol.iterator`. */
export interface SymbolValue {
  kind: 'symbol'
  key: string
  wellKnown: boolean
}

/** Serializes a registered or well-known symbol; undefined for a unique one. */
export function symbolValue(symbol: symbol): SymbolValue | undefined {
  const key = Symbol.keyFor(symbol)
  if (key !== undefined) return { kind: 'symbol', key, wellKnown: false }
  const name = symbol === Reflect.get(Symbol, 'metadata') ? 'metadata' : wellKnownSymbols.get(symbol)
  return name === undefined ? undefined : { kind: 'symbol', key: name, wellKnown: true }
}

/** Finds the symbol of a name. @throws RangeError for a well-known name that this engine does not have */
export function symbolOf({ key, wellKnown }: SymbolValue): symbol {
  if (!wellKnown) return Symbol.for(key)
  // A polyfill may define it after this file has loaded.
  const late: unknown = key === 'metadata' && Reflect.get(Symbol, key)
  if (typeof late === 'symbol') return late
  for (const [symbol, name] of wellKnownSymbols) if (name === key) return symbol
  throw new RangeError(`no symbol Symbol.${key}`)
}

const wellKnownSymbols = new Map<symbol, string>()
for (const name of Object.getOwnPropertyNames(Symbol)) {
  const value: unknown = Reflect.get(Symbol, name)
  if (typeof value === 'symbol') wellKnownSymbols.set(value, name)
}
