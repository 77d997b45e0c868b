import { ShoalError } from '../../base/errors.ts'
import { exportsType } from './exports-type.ts'

const LISTED_EXPORTS_MAX = 8

export interface ImportRequest {
  specifier: string
  /** The names of the exports; null stands for the namespace. */
  names: (string | null)[]
  /** Those that the snippet uses only as types. They may be missing. */
  types: string[]
  file: string
  line: number
}

/** The values that an import declaration binds. @throws SYNTAX_ERROR for a name that the module does not export */
export function exportsOf(
  namespace: object,
  { specifier, names, types, file, line }: ImportRequest,
): unknown[] {
  // Node detects only the CommonJS exports that static analysis finds.
  const commonJs: object = Object(Reflect.get(namespace, 'module.exports'))
  return names.map((name): unknown => {
    if (name === null) return namespace
    if (name in namespace) return Reflect.get(namespace, name)
    if (name in commonJs) return Reflect.get(commonJs, name)
    if (types.includes(name) || exportsType(specifier, name)) return undefined
    const known = [...new Set([...Object.keys(namespace), ...Object.keys(commonJs)])]
    const reason = `'${specifier}' has no export named '${name}'`
    throw new ShoalError(
      'SYNTAX_ERROR',
      { file, line, reason },
      `line ${line}: ${reason}${adviceOn(name, known)}`,
    )
  })
}

function adviceOn(name: string, known: readonly string[]): string {
  const names = known.filter(each => each !== 'module.exports')
  const listed =
    names.length > 0 && names.length <= LISTED_EXPORTS_MAX ? `; it exports ${names.join(', ')}` : ''
  return /^[A-Z]/.test(name) ? `${listed}; if that is a type, write \`import type\`` : listed
}
