import { parseProgram } from './simple-syntax.ts'
import { sitesOf } from './sites.ts'

/**
 * Whether a `static #private` field has a value that a caller has given to its class: a static method assigns its own
 * parameter to the field, and the value is not that of the field's literal initializer. No copy of the class can compute it.
 */
export function wasGiven(classText: string, field: string, value: unknown): boolean {
  const program = parseProgram(`(${classText})`)
  if (program === undefined || value === undefined || value === null) return false
  const sites = sitesOf(program)
  const names = sites.filter(({ node }) => node.type === 'PrivateIdentifier' && `#${node.name}` === field)
  const isInitial = names.some(({ parent }) => {
    const initializer = parent?.node.type === 'PropertyDefinition' ? parent.node.value : undefined
    return initializer && (initializer.type !== 'Literal' || initializer.value === value)
  })
  return (
    !isInitial &&
    names.some(({ parent: member, owner }) => {
      const assignment = member?.parent?.node
      if (assignment?.type !== 'AssignmentExpression' || assignment.operator !== '=') return false
      const { left, right } = assignment
      const method = sites.find(({ node }) => node === owner)?.parent?.node
      if (left !== member?.node || right.type !== 'Identifier' || method?.type !== 'MethodDefinition')
        return false
      const isPublic = method.static && method.key.type !== 'PrivateIdentifier'
      return (
        isPublic && method.value.params.some(each => each.type === 'Identifier' && each.name === right.name)
      )
    })
  )
}
