package main

import (
	"io"
	"log/slog"
	"os"

	"google.golang.org/grpc/grpclog"

	"github.com/dejaq/fasti/server/config"
)

// startLogging returns the logger that the configuration asks for. It also redirects the libraries
// that would write to standard error by themselves, so that all lines have the same format.
func startLogging(c *config.Config) *slog.Logger {
	options := &slog.HandlerOptions{Level: c.LogLevel}
	var handler slog.Handler = slog.NewTextHandler(os.Stderr, options)
	if c.LogFormat == config.LogJSON {
		handler = slog.NewJSONHandler(os.Stderr, options)
	}
	logger := slog.New(handler)
	slog.SetDefault(logger) // net/http uses the standard logger
	grpcErrors := slog.NewLogLogger(logger.With(slog.String("component", "grpc")).Handler(), slog.LevelError)
	grpclog.SetLoggerV2(grpclog.NewLoggerV2(io.Discard, io.Discard, grpcErrors.Writer()))
	return logger
}

// failStart reports why a node cannot start, and returns the exit code.
func failStart(c *config.Config, code int, err error) int {
	if c.LogFormat != config.LogJSON {
		return fail(code, err)
	}
	slog.Error("failed to start", slog.Any("error", config.WithoutTokens(err)))
	return code
}
