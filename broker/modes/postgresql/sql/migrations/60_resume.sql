-- What a released session needs beside its positions.

-- release_request::resume in broker/modes/postgresql/inbox/store/store.hpp. Valid only with the flag
-- has_resume_state.
ALTER TABLE session ADD resume bytea;
