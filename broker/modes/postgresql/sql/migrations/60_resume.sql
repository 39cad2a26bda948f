-- What a released session needs beside its positions. release() and subscribe() call these functions.

-- release_request::resume in broker/modes/postgresql/inbox/store.hpp. Valid only with the flag
-- has_resume_state.
ALTER TABLE session ADD resume bytea;
