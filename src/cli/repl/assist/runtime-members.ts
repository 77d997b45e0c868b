import { types } from 'node:util'
import { shadows } from '../shadows.ts'

/** Looks into values without running the user's code: no getter is called, and no trap of a proxy. */

/** Internal, undocumented members. */
const NOT_FOR_USERS: Readonly<Record<string, readonly string[]>> = {
  Mesh: ['start', 'closeJobs'],
  DatasetContext: ['ownCheckpoints'],
  Broadcast: ['carried', 'functions', 'markChanged', 'needsCopy', 'packages', 'ref', 'shipped', 'source'],
  Accumulator: ['merge', 'shipped'],
  SharedHandle: ['functions', 'markChanged', 'packages'],
}

/** A variable of the session. Node's globals and a notebook's `mesh` have getters, which are safe. */
export function variableValue(name: string): unknown {
  return shadows.isReserved(name) || name === 'mesh' ? shadows.read(name) : propertyOf(globalThis, name)
}

export function propertyOf(value: unknown, name: string): unknown {
  for (const holder of holdersOf(value)) {
    const property = Object.getOwnPropertyDescriptor(holder, name)
    if (property !== undefined) return property.value
  }
  return undefined
}

export function classNameOf(value: unknown): string {
  const name = propertyOf(propertyOf(value, 'constructor'), 'name')
  return typeof name === 'string' ? name : ''
}

export function memberNamesOf(value: unknown): string[] {
  // Listing the indexes of a long array would hold up the keyboard.
  const hasIndexes = typeof value === 'string' || Array.isArray(value) || ArrayBuffer.isView(value)
  const names = holdersOf(value)
    .drop(hasIndexes ? 1 : 0)
    .flatMap(holder => {
      const hidden = NOT_FOR_USERS[classNameOf(holder)] ?? []
      return Object.getOwnPropertyNames(holder).filter(name => !hidden.includes(name))
    })
  return names.filter(name => name !== 'constructor' && !name.startsWith('_')).toArray()
}

/** The value and its prototypes. */
function* holdersOf(value: unknown): Generator<object> {
  let at: object | null = value === undefined || value === null ? null : Object(value)
  for (; at !== null && at !== Object.prototype && !types.isProxy(at); at = Object.getPrototypeOf(at))
    yield at
}
