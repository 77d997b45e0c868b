import type { CaptureOptions, TracedClosure } from '../capture/capture.ts'
import type { CaptureGroup } from './capture-group.ts'
import { withImports } from './top-level.ts'
import type { OwnModule } from '../program/own-modules.ts'
import { valueOf } from '../program/scope-index.ts'
import { isObject } from '../value-shape.ts'
import { STAND_INS } from '../worker-modules.ts'

/**
 * Only a worker can find out that a module fails there. For that case, this adds copies of the values that closures take
 * from each module that runs for a class.
 * @param copied The same functions, captured with copies of the classes.
 */
export function addStandIns(
  group: CaptureGroup,
  closures: readonly TracedClosure[],
  copied: readonly TracedClosure[],
  options: CaptureOptions,
): void {
  const needed = withImports(...group.modules)
  const optional = [...withImports(...group.classModules.keys())].filter(module => !needed.has(module))
  const byUrl = new Map(optional.map(module => [module.url, module]))
  const users = [...closures, ...group.copies.values()]
  const standIns: Parameters<typeof group.copies.set>[] = []
  // A module's copies refer to the values of the modules that it imports, which may have loaded.
  for (const module of optional.sort((a, b) => withImports(b).size - withImports(a).size)) {
    const names = users.flatMap(({ nodes }) =>
      nodes.flatMap(node =>
        node.kind === 'imported' && node.from === module.url ? node.path.slice(0, 1) : [],
      ),
    )
    const variables = [...new Set(names)].flatMap(name => module.variable(name) ?? [])
    const isCopied = ({ from }: { from: string }): boolean =>
      byUrl.has(from) && !isBelow(byUrl.get(from)!, module)
    const capture = (wanted: typeof variables): TracedClosure | undefined =>
      group.tryCopy(Object.fromEntries(wanted.map(each => [each.name, valueOf(each)?.is])), options, isCopied)
    const wasCopied = (value: unknown): boolean =>
      isObject(value) && copied.some(({ trace }) => trace.ids.has(value))
    const closure =
      variables[0] && (capture(variables) ?? capture(variables.filter(each => wasCopied(valueOf(each)?.is))))
    if (variables[0] === undefined || closure === undefined) continue
    users.push(closure)
    const name = STAND_INS + variables.map(each => each.name).join(', ')
    // The operators have reported the warnings.
    standIns.push([
      { ...variables[0], name },
      { ...closure, warnings: [], environment: [] },
    ])
  }
  for (const [variable, closure] of standIns) group.copies.set(variable, closure)
}

function isBelow(inner: OwnModule, outer: OwnModule): boolean {
  return withImports(outer).has(inner) && !withImports(inner).has(outer)
}
