/**
 * The nodes of PostgreSQL's analyzed tree, under the names of its `parsenodes.h` and `primnodes.h`. The format is internal, so
 * each field is listed: `read` has the types of those that the printer uses, and `ignored` those that cannot affect a result.
 */

const OPERATOR = {
  read: { opno: 'number', opresulttype: 'number', args: 'node[]', opcollid: 'number', inputcollid: 'number' },
  ignored: 'opfuncid opretset',
} as const

export const NODES = {
  QUERY: {
    read: {
      commandType: 'number',
      hasAggs: 'boolean',
      hasTargetSRFs: 'boolean',
      hasDistinctOn: 'boolean',
      hasRecursive: 'boolean',
      hasForUpdate: 'boolean',
      cteList: 'COMMONTABLEEXPR[]',
      rtable: 'RANGETBLENTRY[]',
      jointree: 'FROMEXPR?',
      targetList: 'TARGETENTRY[]',
      groupClause: 'SORTGROUPCLAUSE[]',
      groupDistinct: 'boolean',
      groupingSets: 'GROUPINGSET[]',
      havingQual: 'node?',
      windowClause: 'WINDOWCLAUSE[]',
      distinctClause: 'SORTGROUPCLAUSE[]',
      sortClause: 'SORTGROUPCLAUSE[]',
      limitOffset: 'node?',
      limitCount: 'node?',
      limitOption: 'number',
      setOperations: 'SETOPERATIONSTMT?',
    },
    ignored: `querySource canSetTag utilityStmt resultRelation hasWindowFuncs hasSubLinks hasModifyingCTE hasRowSecurity hasGroupRTE
      isReturn rteperminfos mergeActionList mergeTargetRelation mergeJoinCondition override onConflict returningOldAlias
      returningNewAlias returningList rowMarks constraintDeps withCheckOptions stmt_location stmt_len`,
  },
  /** It has only the fields of its `rtekind`. */
  RANGETBLENTRY: {
    read: {
      rtekind: 'number',
      eref: 'ALIAS',
      lateral: 'boolean',
      relid: 'number?',
      tablesample: 'node?',
      tablefunc: 'node?',
      subquery: 'QUERY?',
      joinaliasvars: 'node[]',
      functions: 'RANGETBLFUNCTION[]',
      funcordinality: 'boolean?',
      values_lists: 'node[][]',
      ctename: 'string?',
      ctelevelsup: 'number?',
      groupexprs: 'node[]',
    },
    ignored: `alias inh relkind rellockmode perminfoindex inFromCl securityQuals security_barrier self_reference coltypes coltypmods
      colcollations jointype joinmergedcols joinleftcols joinrightcols join_using_alias`,
  },
  ALIAS: { read: { aliasname: 'string?', colnames: 'string[]' }, ignored: '' },
  RANGETBLFUNCTION: {
    read: { funcexpr: 'node', funccolnames: 'string[]' },
    ignored: 'funccolcount funccoltypes funccoltypmods funccolcollations funcparams',
  },
  RANGETBLREF: { read: { rtindex: 'number' }, ignored: '' },
  FROMEXPR: { read: { fromlist: 'node[]', quals: 'node?' }, ignored: '' },
  JOINEXPR: {
    read: { jointype: 'number', larg: 'node', rarg: 'node', quals: 'node?' },
    ignored: 'isNatural usingClause join_using_alias alias rtindex',
  },
  TARGETENTRY: {
    read: { expr: 'node', ressortgroupref: 'number', resjunk: 'boolean' },
    ignored: 'resno resname resorigtbl resorigcol',
  },
  SORTGROUPCLAUSE: {
    read: { tleSortGroupRef: 'number', reverse_sort: 'boolean', nulls_first: 'boolean' },
    ignored: 'eqop sortop hashable',
  },
  GROUPINGSET: { read: { kind: 'number', content: 'nodeOrNumber[]' }, ignored: '' },
  WINDOWCLAUSE: {
    read: {
      partitionClause: 'SORTGROUPCLAUSE[]',
      orderClause: 'SORTGROUPCLAUSE[]',
      frameOptions: 'number',
      startOffset: 'node?',
      endOffset: 'node?',
      winref: 'number',
    },
    ignored:
      'name refname startInRangeFunc endInRangeFunc inRangeColl inRangeAsc inRangeNullsFirst copiedOrder',
  },
  SETOPERATIONSTMT: {
    read: { op: 'number', all: 'boolean', larg: 'node', rarg: 'node', colTypes: 'number[]' },
    ignored: 'colTypmods colCollations groupClauses',
  },
  COMMONTABLEEXPR: {
    read: {
      ctename: 'string',
      ctequery: 'QUERY',
      search_clause: 'node?',
      cycle_clause: 'node?',
      cterecursive: 'boolean',
    },
    ignored:
      'aliascolnames ctematerialized cterefcount ctecolnames ctecoltypes ctecoltypmods ctecolcollations',
  },

  VAR: {
    read: {
      varno: 'number',
      varattno: 'number',
      varnullingrels: 'number[]',
      varlevelsup: 'number',
      varcollid: 'number',
    },
    ignored: 'vartype vartypmod varreturningtype varnosyn varattnosyn',
  },
  CONST: {
    read: { consttype: 'number', constvalue: 'bytes?', constcollid: 'number' },
    ignored: 'consttypmod constlen constbyval constisnull',
  },
  PARAM: {
    read: { paramkind: 'number', paramid: 'number', paramcollid: 'number' },
    ignored: 'paramtype paramtypmod',
  },
  OPEXPR: OPERATOR,
  DISTINCTEXPR: OPERATOR,
  NULLIFEXPR: OPERATOR,
  SCALARARRAYOPEXPR: {
    read: { opno: 'number', useOr: 'boolean', args: 'node[]', inputcollid: 'number' },
    ignored: 'opfuncid hashfuncid negfuncid',
  },
  FUNCEXPR: {
    read: {
      funcid: 'number',
      funcresulttype: 'number',
      funcretset: 'boolean',
      funcvariadic: 'boolean',
      args: 'node[]',
      funccollid: 'number',
    },
    ignored: 'funcformat inputcollid',
  },
  NAMEDARGEXPR: { read: { arg: 'node', argnumber: 'number' }, ignored: 'name' },
  SQLVALUEFUNCTION: { read: { op: 'number', type: 'number', typmod: 'number' }, ignored: '' },
  RELABELTYPE: {
    read: { arg: 'node', resulttype: 'number', relabelformat: 'number', resultcollid: 'number' },
    ignored: 'resulttypmod',
  },
  COERCETODOMAIN: {
    read: { arg: 'node', resulttype: 'number' },
    ignored: 'resulttypmod resultcollid coercionformat',
  },
  COERCEVIAIO: {
    read: { arg: 'node', resulttype: 'number', resultcollid: 'number' },
    ignored: 'coerceformat',
  },
  ARRAYCOERCEEXPR: {
    read: { arg: 'node', elemexpr: 'node', resulttype: 'number', resultcollid: 'number' },
    ignored: 'resulttypmod coerceformat',
  },
  COLLATEEXPR: { read: { arg: 'node', collOid: 'number' }, ignored: '' },
  BOOLEXPR: { read: { boolop: 'string', args: 'node[]' }, ignored: '' },
  NULLTEST: { read: { arg: 'node', nulltesttype: 'number', argisrow: 'boolean' }, ignored: '' },
  BOOLEANTEST: { read: { arg: 'node', booltesttype: 'number' }, ignored: '' },
  CASEEXPR: {
    read: { arg: 'node?', args: 'CASEWHEN[]', defresult: 'node', casecollid: 'number' },
    ignored: 'casetype',
  },
  CASEWHEN: { read: { expr: 'node', result: 'node' }, ignored: '' },
  CASETESTEXPR: { read: {}, ignored: 'typeId typeMod collation' },
  COALESCEEXPR: { read: { args: 'node[]', coalescecollid: 'number' }, ignored: 'coalescetype' },
  MINMAXEXPR: {
    read: { op: 'number', args: 'node[]', minmaxcollid: 'number', inputcollid: 'number' },
    ignored: 'minmaxtype',
  },
  ARRAYEXPR: {
    read: { array_typeid: 'number', elements: 'node[]', multidims: 'boolean', array_collid: 'number' },
    ignored: 'element_typeid list_start list_end',
  },
  SUBSCRIPTINGREF: {
    read: {
      refrestype: 'number',
      refupperindexpr: 'node?[]',
      reflowerindexpr: 'node?[]',
      refexpr: 'node',
      refcollid: 'number',
    },
    ignored: 'refcontainertype refelemtype reftypmod refassgnexpr',
  },
  ROWEXPR: { read: { args: 'node[]', colnames: 'string[]' }, ignored: 'row_typeid row_format' },
  ROWCOMPAREEXPR: {
    read: { opnos: 'number[]', largs: 'node[]', rargs: 'node[]', inputcollids: 'number[]' },
    ignored: 'cmptype opfamilies',
  },
  FIELDSELECT: {
    read: { arg: 'node', fieldnum: 'number', resultcollid: 'number' },
    ignored: 'resulttype resulttypmod',
  },
  /** The ignored fields belong to the constructors that are refused. */
  JSONCONSTRUCTOREXPR: {
    read: {
      type: 'number',
      args: 'node[]',
      coercion: 'node?',
      returning: 'JSONRETURNING',
      absent_on_null: 'boolean',
      unique: 'boolean',
    },
    ignored: 'func orig_query format',
  },
  JSONRETURNING: { read: { format: 'JSONFORMAT' }, ignored: 'typid typmod' },
  JSONFORMAT: { read: { format_type: 'number' }, ignored: 'encoding' },
  JSONVALUEEXPR: { read: { formatted_expr: 'node' }, ignored: 'raw_expr format' },
  SUBLINK: {
    read: { subLinkType: 'number', testexpr: 'node?', subselect: 'QUERY' },
    ignored: 'subLinkId operName',
  },
  GROUPINGFUNC: { read: { refs: 'number[]', agglevelsup: 'number' }, ignored: 'args cols' },
  AGGREF: {
    read: {
      aggfnoid: 'number',
      aggtype: 'number',
      aggdirectargs: 'node[]',
      args: 'TARGETENTRY[]',
      aggorder: 'SORTGROUPCLAUSE[]',
      aggdistinct: 'SORTGROUPCLAUSE[]',
      aggfilter: 'node?',
      aggkind: 'string',
      agglevelsup: 'number',
      aggcollid: 'number',
      inputcollid: 'number',
    },
    ignored: 'aggtranstype aggargtypes aggstar aggvariadic aggpresorted aggsplit aggno aggtransno',
  },
  WINDOWFUNC: {
    read: {
      winfnoid: 'number',
      wintype: 'number',
      args: 'node[]',
      aggfilter: 'node?',
      winref: 'number',
      ignore_nulls: 'number',
      wincollid: 'number',
      inputcollid: 'number',
    },
    ignored: 'runCondition winstar winagg',
  },
} as const

export type NodeName = keyof typeof NODES

type Fields<Name extends NodeName> = (typeof NODES)[Name]['read']

export type NodeOf<Name extends NodeName> = { node: Name } & {
  [Field in keyof Fields<Name>]: FieldType<Fields<Name>[Field]>
}

export type Node = { [Name in NodeName]: NodeOf<Name> }[NodeName]

interface SimpleTypes {
  number: number
  boolean: boolean
  string: string
  bytes: Buffer
  node: Node
  nodeOrNumber: Node | number
}

type FieldType<Text> = Text extends `${infer Item}[]`
  ? FieldType<Item>[]
  : Text extends `${infer Present}?`
    ? FieldType<Present> | undefined
    : Text extends NodeName
      ? NodeOf<Text>
      : SimpleTypes[Text & keyof SimpleTypes]
