import { pathToFileURL } from 'node:url'
import { isStandardGlobal } from '../builtin-references.ts'
import { mentionsOf } from '../classes/variable-mentions.ts'
import { dependenciesOf } from '../packages/packages.ts'
import { originOf } from '../program/origins.ts'
import type { OwnModule, TopLevelVariable } from '../program/own-modules.ts'
import type { Mention } from '../syntax/mentions.ts'
import type { ShippedTarget } from '../worker-modules.ts'
import type { Setting } from './settings.ts'
import type { Shipment } from './shipping.ts'

/**
 * A *setting* is a statement that configures a package, such as `Decimal.set({ precision: 40 })`.
 * This makes a module of one setting of a file that workers cannot run: the statement, with the imports and constants
 * that it uses. Undefined unless it means the same in every process.
 */
export function repeatedSetting(module: OwnModule, setting: Setting): Shipment | undefined {
  const { mention, effect } = setting
  const { syntax, text, format } = module
  const { start, end } = mention.statement
  if (mention !== effect.mention || mention.isConditional || mention.functions.length > 0) return undefined
  const imports = new Map<string, ShippedTarget & { kind: 'package' }>()
  const constants = new Set<TopLevelVariable>()

  const include = (each: Mention): boolean => {
    const { name, depth } = each
    if (each !== mention && depth === 0 && each.calls.length > 0) return false
    const imported = syntax.imports.get(name)
    if (imported !== undefined) {
      const target = module.target(imported.specifier)
      const origin = originOf(module, each)
      // An inline `require` has no variable.
      if (target?.kind !== 'package' || name.includes('(')) return false
      imports.set(name, { kind: 'package', name: target.name })
      // Another package may export the program's configuration or its arguments.
      const isWhole = origin?.members.every(member => member === 'default') === true
      return isWhole || target.name.place?.root === setting.package.place?.root
    }
    const variable = module.variable(name)
    if (variable === undefined)
      return depth > 0 ? isStandardGlobal(name) : /^(undefined|Infinity)$/.test(name)
    // The statement declares this one itself.
    if (constants.has(variable) || (start <= variable.start && variable.end <= end)) return true
    constants.add(variable)
    return isFixed(variable) && syntax.mentionsIn(variable).every(include)
  }
  if (!syntax.mentionsIn(mention.statement).every(include)) return undefined

  const lines = [
    ...imports.keys().map(name => importOf(module, name)),
    ...[...constants]
      .sort((a, b) => a.start - b.start)
      .map(each => `const ${text.slice(each.start, each.end)}`),
    text.slice(start, end),
  ]
  return {
    module: {
      url: pathToFileURL(`${module.file}.setting-${mention.start}`).href,
      format: format === 'commonjs' ? format : 'module',
      text: [...new Set(lines)].join(';\n'),
      targets: [...imports],
    },
    packages: [...imports.values()].flatMap(({ name }) => dependenciesOf(name)),
    files: [],
    warnings: [],
  }
}

/** Whether a variable still has the value of its initializer. */
function isFixed(variable: TopLevelVariable): boolean {
  const { isConstant, code, name, module } = variable
  if (!isConstant || code !== undefined || name.includes('.')) return false
  return !mentionsOf(variable, [module]).some(({ mention }) => mention.isChanged || mention.isCalled)
}

/** The variable's name also serves as the specifier. */
function importOf({ syntax, format }: OwnModule, name: string): string {
  const { path } = syntax.imports.get(name)!
  const whole = `$shoal_${name}`
  const members = path.map(key => `[${JSON.stringify(key)}]`).join('')
  if (format !== 'commonjs') return `import * as ${whole} from '${name}'; const ${name} = ${whole}${members}`
  // Compilers wrap what they require, so that it has a default export.
  const isWrapped =
    path.length === 0 && syntax.mentions.some(each => each.name === name && each.members[0] === 'default')
  const value = isWrapped
    ? `${whole}.__esModule ? ${whole} : { __proto__: ${whole}, default: ${whole} }`
    : whole + members
  return `const ${whole} = require('${name}'), ${name} = ${value}`
}
