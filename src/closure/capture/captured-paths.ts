import { isAbsolute, parse, sep } from 'node:path'
import { fileURLToPath } from 'node:url'
import { types } from 'node:util'
import { orUndefined } from '../../base/fallbacks.ts'
import { inspector, scriptFile, type InspectedLocation } from '../function-inspector.ts'
import { moduleOfScript, OwnModule } from '../program/own-modules.ts'
import { describePath, pathUsesIn, programPath, type PathUse } from '../program/path-uses.ts'
import { isObject, textOf } from '../value-shape.ts'
import type { ProgramPath } from '../worker-modules.ts'

/** A function that is copied keeps the program's `__dirname`, and every path built from it. */

/** By script id and source, because a program may create the same function many times. */
const usesByScript = new Map<string, Map<string, PathUse[]>>()

/**
 * Whether a captured value, or what the function reads from it, is a path in the same top-level directory as its script.
 * Only then is the script's source analysed.
 */
export function holdsNearbyPath(value: unknown, members: readonly string[], url: string): boolean {
  const [member, ...rest] = members
  if (isObject(value) && types.isProxy(value)) return false
  const text = value instanceof URL ? orUndefined(() => value.href) : value
  if (typeof text === 'string') {
    const path = text.startsWith('file:') ? orUndefined(() => fileURLToPath(text)) : text
    return path !== undefined && isAbsolute(path) && topOf(path) === topOf(scriptFile(url))
  }
  if (!isObject(value) || member === undefined) return false
  return holdsNearbyPath(Object.getOwnPropertyDescriptor(value, member)?.value, rest, url)
}

function topOf(path: string): string | undefined {
  return path.slice(parse(path).root.length).split(sep, 1)[0]
}

/** The paths that a function builds from its module's location. @param patterns `runtimeEnv.files` */
export function nearbyPaths(
  fn: Function,
  location: InspectedLocation,
  patterns: readonly string[],
): ProgramPath[] {
  const text = textOf(fn)
  const known = usesByScript.getOrInsertComputed(location.scriptId, () => new Map<string, PathUse[]>())
  return known
    .getOrInsertComputed(text, () => usesOf(text, location))
    .flatMap(use => programPath(use, patterns, describePath(use)) ?? [])
}

function usesOf(text: string, location: InspectedLocation): PathUse[] {
  const module = moduleOfScript(location) ?? scriptAsModule(location)
  const start = module?.text.indexOf(text) ?? -1
  if (module === undefined || start < 0) return []
  return pathUsesIn(module, { start, end: start + text.length })
}

/** For a loader that keeps its modules to itself, such as Jest's. */
function scriptAsModule({ scriptId, url }: InspectedLocation): OwnModule | undefined {
  const [script] = inspector().sources(each => each.scriptId === scriptId)
  return script && new OwnModule(url, 'commonjs', () => script.source)
}
