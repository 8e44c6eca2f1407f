"""The table of all system catalogs: each column is compared, or left out with a reason.

tests/contract/migrate/test_catalogs.py fails for a catalog or a column of a supported version that it lacks.
In SQL, x is the catalog's row, and OLDEST is the older of the two major versions.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field

from primacy.node.migrate.catalog import OWN_SCHEMAS
from primacy.node.migrate.server import literal

FIRST_USER_OID = 16384
# Values with remedies of their own.
AS_OWNER = "rights of its owner"
ORDER = "place in the table"

KEY = "identifies the row"
DERIVED = "follows from what is compared"
PHYSICAL = "describes this server's files or statistics"
SUPERUSERS = "only a superuser can be the owner; `check` names one that changes"


@dataclass(frozen=True, slots=True)
class Catalog:
    """The rules for comparing a catalog. Its rows are objects, or with `part_of` parts of objects."""

    # Columns that are compared as they are. `a>b`: by the name of the object in catalog b. `a@b`: by the
    # names of the columns of relation b.
    columns: str = ""
    computed: Mapping[str, str] = field(default_factory=dict)  # by column, or by a name with a space
    printed: Mapping[str, str] = field(default_factory=dict)  # equal definitions may have different texts
    left_out: Mapping[str, str] = field(default_factory=dict)  # columns, by reason
    where: str = "true"
    schema: str = ""  # the column with the object's schema
    acl: tuple[str, str, str] | None = None  # the column, and the arguments of acldefault
    part_of: tuple[str, str] | None = None  # the catalog, and the column that refers to it
    label: str = "''"  # tells an object's parts apart
    view: str = ""  # read instead of the catalog


_OWN = ", ".join(map(literal, OWN_SCHEMAS))
SCHEMAS = f"(SELECT oid FROM pg_namespace WHERE nspname !~ '^pg_(temp|toast)' AND nspname NOT IN ({_OWN}))"
_LASTING = f"(SELECT oid FROM pg_class WHERE relnamespace IN {SCHEMAS})"
_PUBLICATIONS = "(SELECT oid FROM pg_publication WHERE pubname <> 'primacy_migration')"
_NOT_INTERNAL = "oid NOT IN (SELECT objid FROM pg_depend WHERE classid = '{}'::regclass AND deptype = 'i')"


def _sorted(options: str) -> str:
    """Options whose names begin with pg_ are PostgreSQL's own, and valid only on their server."""
    return f"array(SELECT o FROM unnest({options}) o WHERE o !~ '^pg_' ORDER BY o COLLATE \"C\")"


def _functions(columns: str) -> str:
    return " ".join(f"{column}>pg_proc" for column in columns.split())


def _of_class(column: str, oid: str) -> str:
    return f"(SELECT c.{column} FROM pg_class c WHERE c.oid = x.{oid})"


# A view reads as its owner, who may be a superuser on only one side. pg_depend omits the system's relations.
_UNREADABLE = r"""array(
    SELECT DISTINCT r.relname::text COLLATE "C"
      FROM regexp_matches(ev_action::text, ':relid (\d+)', 'g') m JOIN pg_class r ON r.oid = m[1]::oid,
           pg_class v JOIN pg_roles o ON o.oid = v.relowner
     WHERE v.oid = ev_class AND r.oid <> v.oid AND NOT o.rolsuper
       AND coalesce(v.reloptions::text, '') !~* 'security_invoker=(t|on|y|1)'
       AND (NOT has_any_column_privilege(o.oid, r.oid, 'SELECT') OR r.relrowsecurity AND NOT o.rolbypassrls
            AND (r.relforcerowsecurity OR NOT pg_has_role(o.oid, r.relowner, 'USAGE'))) ORDER BY 1)"""
_COLUMN = """coalesce((SELECT 'column ' || attname FROM pg_attribute
                        WHERE (attrelid, attnum) = (x.{}, x.{}) AND attnum > 0), '')"""

# fmt: off
COMPARED = {
    "pg_namespace": Catalog(
        "nspowner>pg_authid", schema="oid", acl=("nspacl", "'n'", "nspowner"), left_out={KEY: "nspname"}),
    "pg_extension": Catalog(
        "extowner>pg_authid extnamespace>pg_namespace", printed={"extversion": "extversion"},
        left_out={KEY: "extname", "follows from the version": "extrelocatable extconfig extcondition"},
        where="extname <> 'plpgsql'"),
    "pg_class": Catalog(
        "relkind reloftype>pg_type relam>pg_am relrowsecurity relforcerowsecurity relreplident"
        " relispartition",
        {"relowner": "CASE WHEN relkind NOT IN ('i', 'I') THEN pg_get_userbyid(relowner) END",
         "relpersistence": "CASE WHEN relkind <> 'S' THEN relpersistence END",
         "reloptions": _sorted("reloptions"),
         "TOAST options": _sorted(_of_class("reloptions", "reltoastrelid"))},
        {"relpartbound": "pg_get_expr(relpartbound, oid)"},
        {KEY: "relname", "a switch refreshes the materialized views": "relispopulated",
         DERIVED: "reltype relhasindex relisshared relnatts relchecks relhasrules relhastriggers"
                  " relhassubclass",
         PHYSICAL: "relfilenode reltablespace relpages reltuples relallvisible relallfrozen reltoastrelid"
                   " relrewrite relfrozenxid relminmxid"},
        "(relkind <> 'i' OR oid NOT IN (SELECT indexrelid FROM pg_index WHERE NOT indisvalid))",
        "relnamespace", ("relacl", """CASE relkind WHEN 'S' THEN 's' ELSE 'r' END::"char" """, "relowner")),
    "pg_attribute": Catalog(
        "atttypid>pg_type atttypmod attnotnull attgenerated attislocal attcollation>pg_collation"
        " attcompression",
        {ORDER: "row_number() OVER (PARTITION BY attrelid ORDER BY attnum)",
         "attstattarget": "nullif(attstattarget, -1)::text", "attoptions": _sorted("attoptions"),
         "attstorage": "nullif(attstorage, (SELECT typstorage FROM pg_type t WHERE t.oid = atttypid))",
         "attidentity": f"CASE WHEN NOT {_of_class('relispartition', 'attrelid')} THEN attidentity END",
         "attfdwoptions": _sorted("attfdwoptions")},
        left_out={KEY: "attname attnum attisdropped", "PostgreSQL does not enforce it": "attndims",
                  DERIVED: "attlen attbyval attalign atthasdef attinhcount",
                  PHYSICAL: "attcacheoff atthasmissing attmissingval"},
        where=f"""attnum > 0 AND NOT attisdropped AND attrelid IN (
                  SELECT oid FROM pg_class WHERE relkind NOT IN ('i', 'I') AND relnamespace IN {SCHEMAS})""",
        acl=("attacl", "'c'", _of_class("relowner", "attrelid")),
        part_of=("pg_class", "attrelid"), label="'column ' || attname"),
    "pg_attrdef": Catalog(
        printed={"adbin": "pg_get_expr(adbin, adrelid)"}, left_out={KEY: "adnum"},
        where=f"adrelid IN {_LASTING}", part_of=("pg_class", "adrelid"),
        label=_COLUMN.format("adrelid", "adnum")),
    "pg_index": Catalog(
        "indrelid>pg_class indnkeyatts indisunique indnullsnotdistinct indisprimary indisexclusion"
        " indimmediate indisclustered indisreplident indkey@indrelid indcollation>pg_collation"
        " indclass>pg_opclass indoption",
        {"column options": f"""array(
            SELECT (nullif(attstattarget, -1), {_sorted('attoptions')})::text FROM pg_attribute
             WHERE attrelid = indexrelid ORDER BY attnum)"""},
        {"indexprs": "pg_get_expr(indexprs, indrelid)", "indpred": "pg_get_expr(indpred, indrelid)"},
        {DERIVED: "indnatts", "`check` names invalid indexes": "indisvalid indisready indislive",
         PHYSICAL: "indcheckxmin"},
        f"indrelid IN {_LASTING}", part_of=("pg_class", "indexrelid")),
    "pg_inherits": Catalog(
        "inhparent>pg_class inhdetachpending", left_out={KEY: "inhseqno"}, where=f"inhrelid IN {_LASTING}",
        part_of=("pg_class", "inhrelid"),
        label="'parent ' || row_number() OVER (PARTITION BY inhrelid ORDER BY inhseqno)"),
    "pg_partitioned_table": Catalog(
        "partstrat partattrs@partrelid partclass>pg_opclass partcollation>pg_collation",
        printed={"partexprs": "pg_get_expr(partexprs, partrelid)"}, left_out={DERIVED: "partnatts partdefid"},
        where=f"partrelid IN {_LASTING}", part_of=("pg_class", "partrelid")),
    "pg_sequence": Catalog(
        "seqtypid>pg_type seqstart seqincrement seqmax seqmin seqcache seqcycle",
        {"owning column": """(
            SELECT min(relname || '.' || attname) FROM pg_depend JOIN pg_class c ON c.oid = refobjid
              JOIN pg_attribute ON (attrelid, attnum) = (refobjid, refobjsubid)
             WHERE (classid, objid, refclassid) = ('pg_class'::regclass, seqrelid, 'pg_class'::regclass))"""},
        where=f"seqrelid IN {_LASTING}", part_of=("pg_class", "seqrelid")),
    "pg_foreign_table": Catalog(
        "ftserver>pg_foreign_server", {"ftoptions": _sorted("ftoptions")}, part_of=("pg_class", "ftrelid")),
    "pg_rewrite": Catalog(
        "ev_type ev_enabled is_instead", {AS_OWNER: _UNREADABLE}, {"ev_action": "pg_get_ruledef(oid)"},
        {KEY: "rulename", "printed with ev_action": "ev_qual"},
        f"ev_class IN {_LASTING}", part_of=("pg_class", "ev_class"), label="'rule ' || rulename"),
    # PostgreSQL names a partition's foreign keys itself, and lists NOT NULL here from version 18 on.
    "pg_constraint": Catalog(
        "contype condeferrable condeferred convalidated conperiod confrelid>pg_class confupdtype confdeltype"
        " confmatchtype confkey@confrelid confdelsetcols@conrelid conexclop>pg_operator conkey@conrelid",
        {"conenforced": "NOT conenforced", "connoinherit": "connoinherit AND contype IN ('c', 'n')",
         "disabled triggers": """EXISTS (
            SELECT FROM pg_trigger WHERE tgconstraint = x.oid AND tgisinternal AND tgenabled <> 'O')"""},
        {"conbin": "pg_get_expr(conbin, conrelid)"},
        {KEY: "conname conrelid contypid",
         DERIVED: "conindid conparentid conislocal coninhcount conpfeqop conppeqop conffeqop"},
        "(contype <> 'f' OR conparentid = 0) AND (contype <> 'n' OR OLDEST >= 18 AND conislocal)",
        "connamespace"),
    "pg_trigger": Catalog(
        "tgfoid>pg_proc tgtype tgenabled tgconstrrelid>pg_class tgdeferrable tginitdeferred tgattr@tgrelid"
        " tgargs tgoldtable tgnewtable",
        printed={"tgqual": "CASE WHEN tgqual IS NOT NULL THEN pg_get_triggerdef(oid) END"},
        left_out={KEY: "tgrelid tgname",
                  DERIVED: "tgparentid tgisinternal tgconstrindid tgconstraint tgnargs"},
        where=f"""tgrelid IN {_LASTING}
                  AND tgconstraint NOT IN (SELECT oid FROM pg_constraint WHERE contype <> 't')"""),
    "pg_policy": Catalog(
        "polcmd polpermissive",
        {"polroles": "array(SELECT rolname FROM pg_roles WHERE oid = ANY (polroles) ORDER BY 1)"},
        {"polqual": "pg_get_expr(polqual, polrelid)", "polwithcheck": "pg_get_expr(polwithcheck, polrelid)"},
        {KEY: "polname polrelid"}, f"polrelid IN {_LASTING}"),
    "pg_statistic_ext": Catalog(
        "stxrelid>pg_class stxowner>pg_authid stxkind",
        {"stxstattarget": "nullif(stxstattarget, -1)::text",
         "stxkeys": """array(SELECT attname FROM pg_attribute
                              WHERE attrelid = stxrelid AND attnum = ANY (stxkeys) ORDER BY 1)"""},
        {"stxexprs": "pg_get_expr(stxexprs, stxrelid)"}, {KEY: "stxname"}, schema="stxnamespace"),
    # Without the types that PostgreSQL creates for an array, a multirange or a table's rows.
    "pg_type": Catalog(
        "typowner>pg_authid typlen typbyval typtype typcategory typispreferred typisdefined typdelim"
        " typelem>pg_type typalign typstorage typnotnull typbasetype>pg_type typtypmod"
        " typcollation>pg_collation "
        + _functions("typinput typoutput typreceive typsend typmodin typmodout typanalyze"),
        {"typsubscript": "CASE WHEN OLDEST >= 14 THEN typsubscript::text END"},
        {"typdefault": "coalesce(pg_get_expr(typdefaultbin, 0), typdefault)"},
        {KEY: "typname", DERIVED: "typrelid typarray typndims", "printed as typdefault": "typdefaultbin"},
        f"({_NOT_INTERNAL.format('pg_type')} OR typrelid <> 0 AND typacl IS NOT NULL)",
        "typnamespace", ("typacl", "'T'", "typowner")),
    "pg_enum": Catalog(
        computed={"enumsortorder": "row_number() OVER (PARTITION BY enumtypid ORDER BY enumsortorder)"},
        left_out={KEY: "enumlabel"}, part_of=("pg_type", "enumtypid"), label="'label ' || enumlabel"),
    "pg_range": Catalog(
        "rngsubtype>pg_type rngcollation>pg_collation rngsubopc>pg_opclass "
        + _functions("rngcanonical rngsubdiff"),
        {"rngmultitypid": "(SELECT typname FROM pg_type WHERE oid = rngmultitypid AND OLDEST >= 14)"},
        left_out={DERIVED: "rngconstruct2 rngconstruct3 rngmltconstruct0 rngmltconstruct1 rngmltconstruct2"},
        part_of=("pg_type", "rngtypid")),
    "pg_proc": Catalog(
        "proowner>pg_authid prolang>pg_language procost prorows provariadic>pg_type prosupport>pg_proc"
        " prokind prosecdef proleakproof proisstrict proretset provolatile proparallel prorettype>pg_type"
        " proallargtypes>pg_type proargmodes proargnames protrftypes>pg_type prosrc probin",
        {AS_OWNER: "prosecdef AND (SELECT rolsuper FROM pg_roles WHERE oid = proowner)"},
        {"proargdefaults": "pg_get_expr(proargdefaults, 0)", "proconfig": "proconfig",
         "prosqlbody": "pg_get_function_sqlbody(oid)"},
        {KEY: "proname proargtypes", DERIVED: "pronargs pronargdefaults"},
        _NOT_INTERNAL.format("pg_proc"), "pronamespace", ("proacl", "'f'", "proowner")),
    "pg_aggregate": Catalog(
        "aggkind aggnumdirectargs aggfinalextra aggmfinalextra aggfinalmodify aggmfinalmodify"
        " aggsortop>pg_operator aggtranstype>pg_type aggtransspace aggmtranstype>pg_type aggmtransspace"
        " agginitval aggminitval " + _functions(
            "aggtransfn aggfinalfn aggcombinefn aggserialfn aggdeserialfn aggmtransfn aggminvtransfn"
            " aggmfinalfn"),
        part_of=("pg_proc", "aggfnoid")),
    "pg_operator": Catalog(
        "oprowner>pg_authid oprkind oprcanmerge oprcanhash oprresult>pg_type oprcom>pg_operator"
        " oprnegate>pg_operator " + _functions("oprcode oprrest oprjoin"),
        left_out={KEY: "oprname oprleft oprright"}, where="oprcode::oid <> 0", schema="oprnamespace"),
    "pg_opclass": Catalog(
        "opcowner>pg_authid opcfamily>pg_opfamily opcintype>pg_type opcdefault opckeytype>pg_type",
        left_out={KEY: "opcmethod opcname"}, schema="opcnamespace"),
    "pg_opfamily": Catalog("opfowner>pg_authid", left_out={KEY: "opfmethod opfname"}, schema="opfnamespace"),
    "pg_amop": Catalog(
        "amoppurpose amopopr>pg_operator amopsortfamily>pg_opfamily",
        left_out={KEY: "amoplefttype amoprighttype amopstrategy", DERIVED: "amopmethod"},
        part_of=("pg_opfamily", "amopfamily"),
        label="concat_ws(' ', 'operator', amopstrategy, amoplefttype::regtype, amoprighttype::regtype)"),
    "pg_amproc": Catalog(
        "amproc>pg_proc", left_out={KEY: "amproclefttype amprocrighttype amprocnum"},
        part_of=("pg_opfamily", "amprocfamily"),
        label="concat_ws(' ', 'function', amprocnum, amproclefttype::regtype, amprocrighttype::regtype)"),
    "pg_am": Catalog("amhandler>pg_proc amtype", left_out={KEY: "amname"}),
    "pg_cast": Catalog(
        "castfunc>pg_proc castcontext castmethod", left_out={KEY: "castsource casttarget"},
        where=_NOT_INTERNAL.format("pg_cast")),
    "pg_transform": Catalog(_functions("trffromsql trftosql"), left_out={KEY: "trftype trflang"}),
    "pg_language": Catalog(
        "lanowner>pg_authid lanispl lanpltrusted " + _functions("lanplcallfoid laninline lanvalidator"),
        left_out={KEY: "lanname"}, acl=("lanacl", "'l'", "lanowner")),
    # Those in pg_catalog are the operating system's. `check` names any that is in use, and missing.
    "pg_collation": Catalog(
        "collowner>pg_authid collprovider collisdeterministic collicurules",
        {"collctype": "CASE collprovider WHEN 'c' THEN collctype END"},
        {"collcollate": "coalesce(to_jsonb(x) ->> 'colllocale', to_jsonb(x) ->> 'colliculocale',"
                        " collcollate::text)"},
        {KEY: "collname collencoding", "printed as collcollate": "colllocale colliculocale",
         "indexes are built again with the target's library": "collversion"},
        "collnamespace <> 'pg_catalog'::regnamespace", "collnamespace"),
    "pg_conversion": Catalog(
        "conowner>pg_authid conforencoding contoencoding condefault",
        {"conproc": "conproc::text"},  # its arguments depend on the version
        left_out={KEY: "conname"}, schema="connamespace"),
    "pg_ts_config": Catalog(
        "cfgowner>pg_authid cfgparser>pg_ts_parser", left_out={KEY: "cfgname"}, schema="cfgnamespace"),
    "pg_ts_config_map": Catalog(
        "mapdict>pg_ts_dict", left_out={KEY: "maptokentype mapseqno"}, part_of=("pg_ts_config", "mapcfg"),
        label="'token type ' || maptokentype || ', dictionary ' || mapseqno"),
    "pg_ts_dict": Catalog(
        "dictowner>pg_authid dicttemplate>pg_ts_template", printed={"dictinitoption": "dictinitoption"},
        left_out={KEY: "dictname"}, schema="dictnamespace"),
    "pg_ts_parser": Catalog(
        _functions("prsstart prstoken prsend prsheadline prslextype"), left_out={KEY: "prsname"},
        schema="prsnamespace"),
    "pg_ts_template": Catalog(
        _functions("tmplinit tmpllexize"), left_out={KEY: "tmplname"}, schema="tmplnamespace"),
    "pg_foreign_data_wrapper": Catalog(
        _functions("fdwhandler fdwvalidator fdwconnection"), {"fdwoptions": _sorted("fdwoptions")},
        left_out={KEY: "fdwname", SUPERUSERS: "fdwowner"}, acl=("fdwacl", "'F'", "fdwowner")),
    "pg_foreign_server": Catalog(
        "srvowner>pg_authid srvfdw>pg_foreign_data_wrapper srvtype srvversion",
        {"srvoptions": _sorted("srvoptions")}, left_out={KEY: "srvname"}, acl=("srvacl", "'S'", "srvowner")),
    "pg_user_mapping": Catalog(
        computed={"umuser": "usename", "umoptions": _sorted("umoptions")},
        part_of=("pg_foreign_server", "umserver"), label="'user mapping for ' || usename",
        view="(SELECT *, srvid AS umserver, abs(hashtext(m::text) / 2) AS xmin FROM pg_user_mappings m)"),
    "pg_event_trigger": Catalog(
        "evtevent evtfoid>pg_proc evtenabled evttags", left_out={KEY: "evtname", SUPERUSERS: "evtowner"},
        where="evtname !~ '^primacy_migration'"),
    "pg_default_acl": Catalog(
        left_out={KEY: "defaclrole defaclnamespace defaclobjtype"}, acl=("defaclacl", "'c'", "defaclrole")),
    "pg_publication": Catalog(
        "pubowner>pg_authid puballtables puballsequences pubinsert pubupdate pubdelete pubtruncate"
        " pubviaroot",
        {"pubgencols": "nullif(pubgencols, 'n')"}, left_out={KEY: "pubname"},
        where=f"oid IN {_PUBLICATIONS}"),
    "pg_publication_rel": Catalog(
        "prexcept",
        computed={"prattrs": """array(SELECT attname FROM pg_attribute
                                       WHERE attrelid = prrelid AND attnum = ANY (prattrs) ORDER BY 1)"""},
        printed={"prqual": "pg_get_expr(prqual, prrelid)"}, left_out={KEY: "prpubid prrelid"},
        where=f"prpubid IN {_PUBLICATIONS}"),
    "pg_publication_namespace": Catalog(left_out={KEY: "pnpubid pnnspid"}),
    # "": an object of the catalog that classoid names.
    "pg_description": Catalog(
        "description", left_out={KEY: "classoid objsubid"}, part_of=("", "objoid"),
        label=_COLUMN.format("objoid", "objsubid")),
    "pg_seclabel": Catalog(
        "label", left_out={KEY: "classoid objsubid provider"}, part_of=("", "objoid"),
        label=f"trim({_COLUMN.format('objoid', 'objsubid')} || ' provider ' || provider)"),
}
# fmt: on

# The catalogs that other code compares, and all their columns that it accounts for.
COMPARED_ELSEWHERE = {
    "pg_authid": "rolname rolsuper rolinherit rolcreaterole rolcreatedb rolcanlogin rolreplication"
    " rolbypassrls rolconnlimit rolpassword rolvaliduntil",  # roles.py, as are the next five
    "pg_auth_members": "roleid member admin_option inherit_option set_option"
    " grantor",  # not kept: the cluster's superuser grants every membership
    "pg_db_role_setting": "setdatabase setrole setconfig",
    "pg_parameter_acl": "parname paracl",
    "pg_shdescription": "objoid classoid description",
    "pg_shseclabel": "objoid classoid provider label",
    "pg_database": "datname datdba encoding datlocprovider datcollate datctype daticulocale datlocale"
    " daticurules datistemplate datallowconn datconnlimit datacl"  # databases.py
    " dathasloginevt datlastsysoid datfrozenxid datminmxid dattablespace datcollversion",  # this server's
    # reading.py: the members of extensions, and the functions and operators that a definition calls.
    "pg_depend": "classid objid objsubid refclassid refobjid refobjsubid deptype",
    "pg_init_privs": "objoid classoid objsubid privtype initprivs",  # reading.py: grants on such members
}
# The catalogs whose contents do not move, with the check that refuses or names them.
NAMED = {
    "pg_largeobject": "large_objects",
    "pg_largeobject_metadata": "large_objects",
    "pg_subscription": "subscriptions",
    "pg_subscription_rel": "subscriptions",
    "pg_replication_origin": "origins",
    "pg_tablespace": "tablespaces",
}
LEFT_OUT = {
    "pg_statistic": "ANALYZE computes it after the copy",
    "pg_statistic_ext_data": "ANALYZE computes it after the copy",
    "pg_shdepend": "follows from the owners, privileges and policies",
    "pg_pltemplate": "only CREATE LANGUAGE reads it, and only in PostgreSQL 12",
}
