import { rule, type Rule } from './rule.ts'

export const JSON_RULES: readonly Rule[] = [rule('output', 'json', (_, a) => a.sql)]
