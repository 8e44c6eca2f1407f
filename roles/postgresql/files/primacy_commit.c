/*
 * Keeps a commit waiting until a synchronous standby has it (S19).
 *
 * PostgreSQL ends that wait at SIGINT, which a driver's query timeout and statement_timeout send, and then
 * reports success. It also ends it at SIGTERM, and the client's retry finds the row. A failover loses both.
 * So from the last moment at which the transaction can abort until it has ended, this library holds these
 * signals back. Only the postmaster's SIGTERM passes, so that a shutdown never waits.
 *
 * The unit loads it with LD_PRELOAD. PostgreSQL's own settings would keep the server from starting, or
 * clients from logging in, if the file were missing; the dynamic linker only logs that.
 */
#include "postgres.h"

#include <signal.h>
#include <unistd.h>

#include "access/xact.h"
#include "access/xlog.h"
#include "executor/spi.h"
#include "fmgr.h"
#include "miscadmin.h"
#include "replication/logicalworker.h"
#include "replication/syncrep.h"
#include "storage/ipc.h"
#include "storage/pmsignal.h"
#include "tcop/utility.h"
#include "utils/guc.h"

PG_MODULE_MAGIC;

#if PG_VERSION_NUM >= 140000
#define READ_ONLY_TREE(type) type read_only_tree,
#else
#define READ_ONLY_TREE(type)
#endif

PGDLLEXPORT void _PG_init(void);

/* The builder compares this with the digest of the source. */
PGDLLEXPORT const char primacy_commit_source[] = SOURCE_DIGEST;

static bool enabled = true;
static ProcessUtility_hook_type next_utility_hook;
static shmem_startup_hook_type next_startup_hook;

static struct sigaction postgres_handler[NSIG];
static volatile sig_atomic_t is_holding;
static volatile sig_atomic_t is_held[NSIG];

static void
on_signal(int number, siginfo_t *info, void *context)
{
	const struct sigaction *next = &postgres_handler[number];

	if (is_holding && !(number == SIGTERM && info->si_pid == PostmasterPid))
		is_held[number] = true;
	else if (next->sa_flags & SA_SIGINFO)
		next->sa_sigaction(number, info, context);
	else
		next->sa_handler(number);
}

static void
intercept(int number)
{
	struct sigaction action;

	sigaction(number, NULL, &postgres_handler[number]);
	action = postgres_handler[number];
	if (action.sa_handler == SIG_IGN || action.sa_handler == SIG_DFL)
		return;

	action.sa_sigaction = on_signal;
	action.sa_flags |= SA_SIGINFO;
	sigaction(number, &action, NULL);
}

static void
hold_signals(void)
{
	static bool intercepts;

	/* The agent tests that commits wait, with one that changes nothing and that it then cancels (S3). */
	if (!enabled || !IsUnderPostmaster || strcmp(application_name, "primacy-probe") == 0)
		return;

	/* Only now has this process installed its own handlers. */
	if (!intercepts)
	{
		intercept(SIGINT);
		intercept(SIGTERM);
		intercepts = true;
	}

	is_holding = true;
	CHECK_FOR_INTERRUPTS();		/* an earlier signal aborts the transaction */
}

static void
release_signals(void)
{
	if (!is_holding)
		return;
	is_holding = false;

	/*
	 * The postmaster's death ends the wait too, and PostgreSQL then merely stops answering the client. A
	 * subscription's worker would still confirm the commit, and a procedure would continue. Crash recovery
	 * follows in any case.
	 */
	if (ProcDiePending && !PostmasterIsAliveInternal())
		_exit(2);

	/*
	 * A procedure continues after its COMMIT, and is canceled there. Any other statement has ended, and an
	 * error would tell the client that it had been rolled back.
	 */
	if (is_held[SIGINT] && SPI_inside_nonatomic_context())
		raise(SIGINT);
	if (is_held[SIGTERM])
		raise(SIGTERM);
	is_held[SIGINT] = false;
	is_held[SIGTERM] = false;
}

/*
 * A subscription's worker begins by confirming to the publisher all that was committed here. After a crash
 * or a shutdown, that includes a commit which was still waiting.
 */
static void
await_earlier_commits(void)
{
	XLogRecPtr	written = GetXLogWriteRecPtr();

	XLogFlush(written);
	SyncRepWaitForLSN(written, false);
}

static void
on_transaction(XactEvent event, void *unused)
{
	static bool has_committed;
	bool		is_new_worker = !has_committed && IsLogicalWorker();

	switch (event)
	{
		case XACT_EVENT_PRE_COMMIT:
		case XACT_EVENT_PRE_PREPARE:
			if (is_new_worker || TransactionIdIsValid(GetTopTransactionIdIfAny()) ||
				event == XACT_EVENT_PRE_PREPARE)
				hold_signals();
			break;
		case XACT_EVENT_COMMIT:
			if (is_new_worker && is_holding)
				await_earlier_commits();
			has_committed = true;
			release_signals();
			break;
		case XACT_EVENT_PREPARE:
		case XACT_EVENT_ABORT:
			release_signals();
			break;
		default:
			break;
	}
}

/* COMMIT PREPARED and ROLLBACK PREPARED wait before the end of their own transaction, which has no ID. */
static void
on_utility(PlannedStmt *planned, const char *query, READ_ONLY_TREE(bool) ProcessUtilityContext context,
		   ParamListInfo parameters, QueryEnvironment *environment, DestReceiver *destination,
		   QueryCompletion *completion)
{
	ProcessUtility_hook_type next = next_utility_hook ? next_utility_hook : standard_ProcessUtility;

	if (IsA(planned->utilityStmt, TransactionStmt) && !IsTransactionBlock())
	{
		TransactionStmtKind kind = ((TransactionStmt *) planned->utilityStmt)->kind;

		if (kind == TRANS_STMT_COMMIT_PREPARED || kind == TRANS_STMT_ROLLBACK_PREPARED)
			hold_signals();
	}

	next(planned, query, READ_ONLY_TREE() context, parameters, environment, destination, completion);
}

/* PostgreSQL calls it in each new session of a server that was started before the library was installed. */
void
_PG_init(void)
{
	static bool is_initialized;

	if (is_initialized)
		return;
	is_initialized = true;

	DefineCustomBoolVariable("primacy_commit.enabled",
							 "Keeps a commit waiting for its standby when it is canceled or terminated.",
							 NULL, &enabled, true, PGC_SUSET, 0, NULL, NULL, NULL);
	RegisterXactCallback(on_transaction, NULL);
	next_utility_hook = ProcessUtility_hook;
	ProcessUtility_hook = on_utility;
}

static void
on_startup(void)
{
	if (next_startup_hook)
		next_startup_hook();
	_PG_init();
}

/* This runs before main(), when PostgreSQL cannot allocate memory yet. */
__attribute__((constructor))
static void
on_load(void)
{
	unsetenv("LD_PRELOAD");		/* archive_command and other programs lack PostgreSQL's symbols */
	next_startup_hook = shmem_startup_hook;
	shmem_startup_hook = on_startup;
}
