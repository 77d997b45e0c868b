import { ReflectionKind, type DeclarationReflection, type ProjectReflection, type Reflection } from 'typedoc'
import { declarationsOf } from './public-api.ts'

/** Its members are the error codes, which have a page of their own. */
const EXPLAINED_ELSEWHERE = 'ErrorDetails'

/**
 * The public classes, functions and types without a doc comment, and likewise their members and options. TypeDoc's own check
 * would also require one on each nested field of a result.
 */
export function undocumentedNames(project: ProjectReflection): string[] {
  return declarationsOf(project)
    .filter(({ name }) => name !== EXPLAINED_ELSEWHERE)
    .flatMap(declaration => [declaration, ...membersOf(declaration), ...optionsOf(declaration)])
    .filter(reflection => !isDocumented(reflection))
    .map(reflection => reflection.getFriendlyFullName())
}

function membersOf({ kind, children, type }: DeclarationReflection): Reflection[] {
  const isAlias = kind === ReflectionKind.TypeAlias && type?.type === 'reflection'
  return (isAlias ? type.declaration.children : children) ?? []
}

/** The fields of objects that are declared in a list of parameters. */
function optionsOf(reflection: Reflection): Reflection[] {
  if (reflection.isParameter())
    return reflection.type?.type === 'reflection' ? (reflection.type.declaration.children ?? []) : []
  const options: Reflection[] = []
  reflection.traverse(
    child => void (child.kindOf(ReflectionKind.TypeLiteral) || options.push(...optionsOf(child))),
  )
  return options
}

function isDocumented(reflection: Reflection): boolean {
  if (reflection.hasComment()) return true
  const signatures = reflection.isDeclaration() ? reflection.getAllSignatures() : []
  return signatures.length > 0 && signatures.every(signature => signature.hasComment())
}
