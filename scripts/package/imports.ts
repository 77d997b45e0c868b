import { readFileSync } from 'node:fs'
import { isBuiltin } from 'node:module'
import { type ESTree, parseSync, Visitor } from 'rolldown/utils'

/** Rolldown adds a prefix or a number to names that clash. */
const REQUIRE = /^(__)?(require|createRequire)(\$\d+)?$/

/** The literal specifiers that a module or a declaration file imports or requires. */
export function specifiersOf(file: string): string[] {
  const { program, errors } = parseSync(file, readFileSync(file, 'utf8'))
  if (errors.length > 0) throw new Error(`${file} cannot be parsed: ${errors[0]!.message}`)
  const specifiers: string[] = []
  const add = (node: ESTree.Node | null | undefined): void => {
    if (node?.type === 'Literal' && typeof node.value === 'string') specifiers.push(node.value)
  }
  new Visitor({
    ImportDeclaration: ({ source }) => add(source),
    ExportAllDeclaration: ({ source }) => add(source),
    ExportNamedDeclaration: ({ source }) => add(source),
    ImportExpression: ({ source }) => add(source),
    TSImportType: ({ source }) => add(source),
    CallExpression({ callee, arguments: [first] }) {
      const called = callee.type === 'CallExpression' ? callee.callee : callee
      if (called.type === 'Identifier' && REQUIRE.test(called.name)) add(first)
    },
  }).visit(program)
  return specifiers
}

/** The sorted names of the packages that these files import or require. */
export function importedPackages(files: readonly string[]): string[] {
  const names = files
    .flatMap(specifiersOf)
    .filter(specifier => !specifier.startsWith('.') && !isBuiltin(specifier))
    .map(specifier => specifier.split('/', specifier.startsWith('@') ? 2 : 1).join('/'))
  return [...new Set(names)].sort()
}
