import { rule, type Rule } from './rule.ts'

export const TEXT: readonly Rule[] = [rule('output', 'text', (_, a) => a.sql)]
