import { memberIndex, type Index } from '../packages/package-exports.ts'
import type { ImportedName } from '../worker-modules.ts'

/** The objects that calls of `everywhere` have returned. Each worker has its own under the same name. */
const made = new Map<unknown, { name: ImportedName; isPlain: boolean; index?: Index }>()

export function noteMade(value: object, name: ImportedName, isPlain: boolean): void {
  if (!made.has(value)) made.set(value, { name, isPlain })
}

/** Plain data is copied by default, so that workers see later changes. */
export function madeName(value: unknown, withPlain = false): ImportedName | undefined {
  const found = made.size === 0 ? undefined : made.get(value)
  return withPlain || found?.isPlain === false ? found?.name : undefined
}

/** Names a part of a result, as in `const { parse } = everywhere(…)`. */
export function madeMemberName(value: object): ImportedName | undefined {
  for (const [holder, each] of made) {
    const path = each.isPlain ? undefined : (each.index ??= memberIndex(holder)).get(value)
    if (path !== undefined) return { from: each.name.from, path: [...each.name.path, ...path] }
  }
  return undefined
}
