import type { AnyNode, Expression } from 'acorn'

/** The older ones are forgotten. */
const KEPT_MAX = 1_000

export interface Assignment {
  name: string
  value: Expression
}

/** What the snippets of this session have assigned at their top level, oldest first. Completion infers types from it. */
export const pastAssignments: Assignment[] = []

export function recordAssignments(assignments: readonly Assignment[]): void {
  for (const assignment of assignments) pastAssignments.push(assignment)
  pastAssignments.splice(0, pastAssignments.length - KEPT_MAX)
}

/** Those of `const a = …` and `a = …`. */
export function assignmentsOf(statement: AnyNode): Assignment[] {
  if (statement.type === 'VariableDeclaration')
    return statement.declarations.flatMap(({ id, init }) =>
      id.type === 'Identifier' && init ? [{ name: id.name, value: init }] : [],
    )
  if (statement.type !== 'ExpressionStatement' || statement.expression.type !== 'AssignmentExpression')
    return []
  const { left, operator, right } = statement.expression
  return left.type === 'Identifier' && operator === '=' ? [{ name: left.name, value: right }] : []
}
