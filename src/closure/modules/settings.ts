import type { OwnModule } from '../program/own-modules.ts'
import type { PackageReference } from '../packages/package-exports.ts'
import type { Mention } from '../syntax/mentions.ts'
import { jobSources } from './capture-group.ts'
import type { ModuleMention } from './reachability.ts'
import { effectsOf } from './top-level.ts'

/** A statement that may configure a package: `dayjs.extend(utc)`, or a call of a user function that contains one. */
export interface Setting {
  package: PackageReference
  /** In the module that has the setting. */
  mention: Mention
  /** Where the package is mentioned. */
  effect: ModuleMention
}

/** They only apply decorators and link modules. */
const COMPILER_HELPERS = /^(tslib|@swc\/helpers|@babel\/runtime|@oxc-project\/runtime)$/

const known = new WeakMap<OwnModule, Setting[]>()

export function settingsOf(module: OwnModule): Setting[] {
  const settings = known.get(module) ?? findSettings(module)
  // Cells are not cached, because a later cell may redeclare a name.
  if (module.format !== 'cell') known.set(module, settings)
  return settings.filter(({ mention, effect }) => !isInJob({ module, mention }) && !isInJob(effect))
}

function findSettings(module: OwnModule): Setting[] {
  const { isEntry } = module
  // Entry files often do their work in a callback or a default export. A chain of methods is rarely a setting,
  // but `IsInt()(Foo.prototype, 'x')` is one.
  const runs = ({ depth, effect, calls }: Mention): boolean =>
    depth === 0 || (isEntry && effect === 'statement' && calls.slice(1).every(call => call === ''))
  return module.syntax.mentions
    .filter(runs)
    .flatMap(mention =>
      effectsOf(module, mention).flatMap(effect =>
        effect.on.kind === 'package' && !COMPILER_HELPERS.test(effect.on.name.package)
          ? [{ package: effect.on.name, mention, effect }]
          : [],
      ),
    )
}

/** Whether the statement validates or iterates, as `z.string().parse(name)` and `_.forEach(rows, print)` do. */
export function isOrdinaryCall({ effect }: Setting): boolean {
  return /^(parse|parseAsync|assert|forEach|each|forOwn|times)$/.test(effect.mention.calls.at(-1) ?? '')
}

/** Whether the reference is inside a function that is sent to workers. */
export function isInJob({ module, mention }: ModuleMention): boolean {
  return mention.functions.some(({ start, end }) =>
    jobSources.has(module.text.slice(start, end).replace(/^static\s+/, '')),
  )
}
